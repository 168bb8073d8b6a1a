"""The Python code of the tools. The scripts in tools/ start it."""
