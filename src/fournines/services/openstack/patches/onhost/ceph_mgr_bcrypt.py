"""A stub for bcrypt inside ceph-mgr, where the real module cannot be loaded."""


def gensalt(*_: object, **__: object) -> bytes:
    raise NotImplementedError("bcrypt is not available inside ceph-mgr")


def hashpw(*_: object, **__: object) -> bytes:
    raise NotImplementedError("bcrypt is not available inside ceph-mgr")
