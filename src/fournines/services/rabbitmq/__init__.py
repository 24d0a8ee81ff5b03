"""RabbitMQ: the message broker."""
