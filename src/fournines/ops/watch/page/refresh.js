// Replaces the content every 5 s. A hidden tab sends no requests, so it causes no inspection of hosts.
const EVERY_MS = 5000;
const TIMEOUT_MS = 10000;
let busy = false;

// Unchanged elements stay in place, so that text in them can be selected and copied.
function update(shown, fresh) {
  if (shown.isEqualNode(fresh)) return;
  const children = [...fresh.childNodes];
  if (shown.cloneNode().isEqualNode(fresh.cloneNode()) && shown.childNodes.length === children.length) {
    [...shown.childNodes].forEach((child, index) => update(child, children[index]));
  } else {
    shown.replaceWith(fresh);
  }
}

async function refresh() {
  if (busy || document.hidden) return;
  busy = true;
  const offline = document.getElementById("offline");
  try {
    const response = await fetch(location.href, { signal: AbortSignal.timeout(TIMEOUT_MS) });
    const fresh = new DOMParser().parseFromString(await response.text(), "text/html").getElementById("watch");
    if (!response.ok || !fresh) throw new Error(`status ${response.status}`);
    update(document.getElementById("watch"), fresh);
    offline.hidden = true;
  } catch {
    offline.hidden = false;
  } finally {
    busy = false;
  }
}

setInterval(refresh, EVERY_MS);
document.addEventListener("visibilitychange", refresh);
