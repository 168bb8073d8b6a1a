"""Loads a shared library into a child process."""
import os


def preload(library: str) -> dict[str, str]:
    """Returns the environment variables. The loader splits LD_PRELOAD at spaces, but not its search path."""
    if " " not in library:
        return {"LD_PRELOAD": library}
    directory, name = os.path.split(library)
    search_path = filter(None, (directory, os.environ.get("LD_LIBRARY_PATH")))
    return {"LD_PRELOAD": name, "LD_LIBRARY_PATH": ":".join(search_path)}
