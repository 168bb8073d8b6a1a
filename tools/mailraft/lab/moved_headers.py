"""Keeps the include paths of earlier releases working in the lab folders that those releases created."""
from pathlib import Path

# The headers in the subfolders of these modules were once in the module's own folder.
REGROUPED = ("server/rules", "server/kv")
MOVED = {"server/status": "server/mail"}


def write_forwarders(root: Path, target: Path) -> None:
    """Writes a header under `target` at each former path. Search `target` after `root`."""
    for pattern, former in ({f"{module}/*": module for module in REGROUPED} | MOVED).items():
        (target / former).mkdir(parents=True, exist_ok=True)
        for header in root.glob(f"{pattern}/*.h"):
            (target / former / header.name).write_text(f'#include "{header.relative_to(root)}"\n')
