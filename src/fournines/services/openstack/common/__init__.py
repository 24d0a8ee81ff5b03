"""What OpenStack services share: base classes, oslo options, databases and uWSGI."""
