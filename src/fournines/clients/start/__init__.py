"""What customers need in order to start: the external network, images, and projects with a network and a login."""
