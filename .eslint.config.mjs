// `tools/setup lint` installs ESLint in build/eslint, and test/lint-new runs it.
import {createRequire} from "node:module";

const require = createRequire(new URL("build/eslint/", import.meta.url));
const js = require("@eslint/js"), globals = require("globals");
const PAGES = ["tools/page/*.js", "tools/raftsim/live/*.js"];
// Node.js tests these modules, so they must not use the browser.
const MODELS = ["tools/page/{read,clocks,messages,servers}.js", "tools/raftsim/live/{anomalies,grading}.js"];

export default [
  js.configs.recommended,
  {files: PAGES, rules: {eqeqeq: "error", "no-var": "error", "prefer-const": "error"}},
  {files: PAGES, ignores: MODELS, languageOptions: {globals: globals.browser}},
  {ignores: PAGES, languageOptions: {globals: globals.node}},
];
