"""Drives a page in headless Chromium through Selenium."""
import base64
import json
import shutil
import time
from pathlib import Path
from typing import Any

BROWSER = shutil.which("chromedriver")

# A promise. Makes all that the page's modules export readable as globals, for the scripts that are run afterwards.
EXPOSE = """(window.exposed ??= Promise.all(
    Object.keys(JSON.parse(document.querySelector("[type=importmap]")?.textContent ?? "{}").imports ?? {})
    .map(name => import(name).then(module => Object.keys(module).forEach(key =>
        Object.defineProperty(window, key, {get: () => module[key], configurable: true}))))).then(() => true))"""


class Page:
    def __init__(self, url: str, seconds: float = 300) -> None:
        # Imported late, so that the tests without a browser do not need Selenium.
        from selenium.webdriver.chrome import options, service, webdriver
        settings = options.Options()
        settings.arguments.extend(["--headless", "--no-sandbox", "--disable-gpu", "--hide-scrollbars"])
        settings.set_capability("goog:loggingPrefs", {"browser": "SEVERE"})
        self.driver = webdriver.WebDriver(options=settings, service=service.Service(str(BROWSER)))
        self.driver.set_page_load_timeout(seconds)
        self.driver.get(url)

    def __enter__(self) -> "Page":
        return self

    def __exit__(self, *_: object) -> None:
        self.driver.quit()

    def errors(self) -> list[str]:
        """The uncaught exceptions, console errors and failed requests since the last call."""
        return [entry["message"] for entry in self.driver.get_log("browser")]

    def order(self, method: str, **parameters: object) -> Any:
        """Sends a command of the DevTools protocol."""
        return self.driver.execute_cdp_cmd(method, parameters)

    def run(self, script: str) -> Any:
        """Returns the value of the script's last expression."""
        done = self.order("Runtime.evaluate", expression=script, returnByValue=True, awaitPromise=True)
        if "exceptionDetails" in done:
            raise RuntimeError(json.dumps(done["exceptionDetails"]))
        return done["result"].get("value")

    def emulate(self, width: int, height: int, dark: bool) -> None:
        self.order("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1,
                   mobile=width < 600)
        self.order("Emulation.setEmulatedMedia",
                   features=[{"name": "prefers-color-scheme", "value": "dark" if dark else "light"}])

    def picture(self, path: str, width: int = 1200, height: int = 800, dark: bool = False) -> None:
        self.emulate(width, height, dark)
        time.sleep(0.5)  # lets animations finish
        image = self.order("Page.captureScreenshot", captureBeyondViewport=True)["data"]
        Path(path).write_bytes(base64.b64decode(image))


def look(path: str, script: str, size: tuple[int, int] = (1200, 800), dark: bool = False) -> dict[str, Any]:
    """Opens a file and runs a script that fills the object `told`. Returns it, with the page's "errors" added."""
    with Page("about:blank") as page:
        page.emulate(*size, dark)
        page.driver.get(Path(path).resolve().as_uri())
        page.run(EXPOSE)
        told = page.run("{ const told = {};\n%s\n;JSON.stringify(told) }" % script)
        return {**json.loads(told), "errors": page.errors()}
