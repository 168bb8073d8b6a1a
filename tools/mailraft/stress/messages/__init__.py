"""Tests a queue or a message broker, through an adapter with send() and receive()."""
