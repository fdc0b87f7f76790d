import { documentOf } from "../../../src/frameworks/common/documents/document.ts";
import type { App } from "../../../src/frameworks/services/definitions/app.ts";
import { type Definitions, readDefinitions } from "../../../src/frameworks/services/definitions/read-definitions.ts";

export function definitions(json: object): Definitions {
  const { apps, groups, uncounted } = readDefinitions(documentOf(json));
  return { apps, groups, uncounted };
}

/** A small service with these fields. */
export function app(fields: object = {}): App {
  return definitions({ id: "web", cmd: "serve", cpus: 0.1, mem: 32, ...fields }).apps[0]!;
}
