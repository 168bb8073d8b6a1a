// The lessons and listings that generate/ has put in the page.
import {by} from "./dom.js";

export const CATALOG = JSON.parse(by("catalog").textContent);
export const STAGED = CATALOG.strike.filter(each => each.place);
export const GENERAL_RUN = CATALOG.strike.find(each => !each.place);
