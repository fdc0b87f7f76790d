/** Preloaded into an example, lets it import "mesarch" from the sources: the build may be older. */
import { registerHooks } from "node:module";
import "../../scripts/runner/resolve-sources.ts";

const sources = new Map([
  ["mesarch", new URL("../../src/sdk/index.ts", import.meta.url).href],
  ["mesarch/testing", new URL("../../src/testing/index.ts", import.meta.url).href],
]);

registerHooks({ resolve: (specifier, context, next) => next(sources.get(specifier) ?? specifier, context) });
