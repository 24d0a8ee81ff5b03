"""HAProxy's rules against CVE-2026-54330: RGW 18 honours headers that a presigned URL does not sign.

Whoever holds a presigned PUT could add `x-amz-copy-source`, and copy any of the signer's objects, or `x-amz-acl`. S3
refuses such a request, and so do these rules. Signature version 2 covers those headers by itself.

Swift's temporary URLs sign neither headers nor further parameters, and RGW 18 honours both with all the rights of the
signer. The rules refuse those that reach other objects: a copy, a large object's manifest, and bulk operations.
"""

from __future__ import annotations

UNSIGNED_HEADER = (
    r"^(?:[^/]*,)?(?!x-amz-content-sha256[,/])(?P<name>x-(?:amz|goog|dho|rgw|object|container|account)-[^,/]*+)"
    r"[^/]*+/(?!(?:.*;)?(?P=name)(?:;|$))"
)
"""Matches `SENT,HEADERS/SIGNED;HEADERS`. RGW reads the other prefixes as `x-amz-`. The payload's hash is always signed.
HAProxy's ACLs capture only named groups."""
_COPIES = "x-copy-from x-amz-copy-source"
_OTHER_OBJECTS = "(^|[&?])(multipart-manifest|extract-archive|bulk-delete)"
_REFUSE_TEMPORARY = "http-request return status 403 content-type text/plain string 'A temporary URL is for one object'"
_ERROR = "<Error><Code>AccessDenied</Code><Message>The request has headers that are not signed</Message></Error>"

RULES = (
    # Also with an Authorization header: the URL's signature is valid there too. The query cannot lose the parameter,
    # but it can be encoded anew. RGW decodes some queries that HAProxy cannot.
    "http-request set-var(txn.presigned) bool(true) if { query,url_dec,lower -m sub x-amz-signedheaders }",
    "http-request set-var(txn.presigned) bool(true) if { query -m found } !{ query,url_dec -m found }",
    "http-request set-var(txn.signed) url_param(X-Amz-SignedHeaders,&,i),url_dec,lower",
    f"http-request return status 403 content-type application/xml string '{_ERROR}'"
    f" if {{ var(txn.presigned) -m bool }} {{ req.hdr_names,lower,concat(/,txn.signed) -m reg '{UNSIGNED_HEADER}' }}",
    "http-request set-var(txn.temporary) bool(true) if { query,url_dec,lower -m sub temp_url_sig }",
    "http-request set-var(txn.temporary) bool(true) if { query -m found } !{ query,url_dec -m found }",
    f"{_REFUSE_TEMPORARY} if {{ var(txn.temporary) -m bool }} {{ req.hdr_names,lower,regsub(_,-,g) -m sub {_COPIES} }}",
    f"{_REFUSE_TEMPORARY} if {{ var(txn.temporary) -m bool }} {{ query,url_dec,lower -m reg '{_OTHER_OBJECTS}' }}",
    # The parameter may be anywhere in a query that HAProxy cannot decode.
    "http-request deny status 400 if !METH_GET { query -m found } !{ query,url_dec -m found }",
)
