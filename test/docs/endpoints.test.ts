/** docs/reference/endpoints.md has the endpoints of the frameworks' tables of routes. */
import test from "ava";
import { routes as cronRoutes } from "../../src/frameworks/cron/api/api.ts";
import { allRoutes } from "../../src/frameworks/services/assembly/endpoints.ts";
import { missingFrom, readReference, rowsOf } from "./reference-page.ts";

const [services, cron] = readReference("endpoints.md").split("\n## The cron framework\n");

/** The page writes placeholders in capitals, and Chronos' paths without their prefixes. */
const patternOf = (request: string): string => request.replace(/ (?:\/v1)?\/scheduler/, " ").replaceAll(/\/(?::\w+|[A-Z]+)(?=\/|$)/g, "/*");

for (const [name, text, routes] of [
  ["services", services, allRoutes],
  ["cron", cron, cronRoutes],
]) {
  test(`the reference has every endpoint of the ${name} framework, and no others`, (t) => {
    const documented = rowsOf(text, "request").flatMap(({ names }) => names.map(patternOf));
    const served = Object.keys(routes).map(patternOf);
    t.deepEqual(missingFrom(documented, served), [], "describe these endpoints in the page");
    t.deepEqual(missingFrom(served, documented), [], "remove these endpoints from the page");
  });
}
