"""Generates what the live page needs from the source of the designs."""
