"""Keeps `lib.harness`, which 0.3.0 documents, as another name of `mailraft.harness` and its modules."""
import importlib
import sys
from importlib.abc import Loader, MetaPathFinder
from importlib.machinery import ModuleSpec
from types import ModuleType


class Alias(MetaPathFinder, Loader):
    """Both names give the same module object, so that their exceptions are the same classes."""

    def find_spec(self, name: str, path: object, target: object = None) -> ModuleSpec | None:
        return ModuleSpec(name, self) if name.split(".")[:2] == ["lib", "harness"] else None

    def exec_module(self, module: ModuleType) -> None:
        sys.modules[module.__name__] = importlib.import_module("mailraft" + module.__name__.removeprefix("lib"))


sys.meta_path.insert(0, Alias())
