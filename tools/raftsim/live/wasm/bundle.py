"""Prints the live page with the simulator inside: bundle.py PAGE.html MODULE.js NAME=LICENCE_FILE..."""
import base64
import gzip
import html
import sys
from pathlib import Path


def notice(argument: str) -> str:
    name, _, path = argument.partition("=")
    return f"<details><summary>{name}</summary><pre>{html.escape(Path(path).read_text('utf-8'))}</pre></details>"


def main(page: str, module: str, *licences: str) -> None:
    packed = base64.b64encode(gzip.compress(Path(module).with_suffix(".wasm").read_bytes(), mtime=0)).decode()
    text = Path(page).read_text("utf-8")
    text = text.replace("<!-- licences -->", "<h2>Licences</h2>" + "".join(map(notice, licences)))
    text = text.replace("<!-- simulator -->", f'<script type="text/plain" id="wasm">{packed}</script>\n'
                        f'<script>\n{Path(module).read_text("utf-8")}</script>')
    sys.stdout.buffer.write(text.encode())


if __name__ == "__main__":
    main(*sys.argv[1:])
