"""The upgrade of OpenStack's services to a later release. Each declares its part as `Service.upgrade`."""
