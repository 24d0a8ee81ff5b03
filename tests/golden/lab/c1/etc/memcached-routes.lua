-- Reads go to the local cache. Sets and deletes also go to the other controllers' caches, asynchronously.
-- Clients must not use `noreply`: the proxy replies anyway.
pools{
    ["to-c2"] = { backends = { "127.0.0.1:11222" } },
    ["to-c3"] = { backends = { "127.0.0.1:11223" } },
}

local everywhere = route_split{
    child_a = "internal",
    child_b = route_allfastest{ children = { "to-c2", "to-c3" } },
}

routes{
    cmap = { set = everywhere, delete = everywhere },
    default = route_direct{ child = "internal" },
}

-- Writes replicated from the other controllers.
routes{
    tag = "peer",
    default = route_direct{ child = "internal" },
}
