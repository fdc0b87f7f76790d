/** docs/reference/compose-keys.md has the keys that the translation asks for, and states which of them it refuses or skips. */
import test from "ava";
import { Keys } from "../../src/cli/compose/report.ts";
import { translate } from "../cli/compose/project.ts";
import { missingFrom, readReference, rowsOf } from "./reference-page.ts";

const page = readReference("compose-keys.md");

/** It has every kind of nested object, and calls everything that a project names NAME. */
const PROJECT = `
x-mesarch: {}
include: [{ path: other.yaml }]
services:
  NAME:
    extends: { service: base }
    pull_policy: build
    build: { secrets: [{ source: NAME }] }
    env_file: [{ path: absent.env, required: false }]
    ulimits: { nofile: { soft: 1024, hard: 1024 } }
    devices: [{ source: /dev/null }]
    ports: [{ target: 80, x-mesarch: {} }]
    networks: { NAME: {} }
    volumes: [{ type: volume, source: NAME, target: /data, bind: {}, volume: {}, tmpfs: {}, x-mesarch: {} }]
    configs: [{ source: NAME }]
    secrets: [{ source: NAME }]
    depends_on: { base: {} }
    healthcheck: {}
    deploy:
      resources: { limits: {}, reservations: {} }
      placement: { preferences: [{ spread: node.hostname }] }
      restart_policy: {}
      update_config: {}
  base: { image: x, configs: [stored], secrets: [stored] }
networks: { NAME: { external: { name: x } } }
volumes: { NAME: { x-mesarch: {} } }
configs: { NAME: { content: x }, stored: { external: { name: x } } }
secrets: { NAME: { file: other.yaml }, stored: { external: { name: x } } }
`;

/** The title of each table's first column, with the paths at which its keys are. */
const TABLES = {
  "top-level key": [""],
  "key of a service": ["services.NAME."],
  "key of `deploy`": ["services.NAME.deploy."],
  "key of `build`": ["services.NAME.build."],
  "key of a network": ["networks.NAME."],
  "key of a volume": ["volumes.NAME."],
  "key of a config or secret": ["configs.NAME.", "secrets.NAME."],
};

const rows = new Map(
  Object.entries(TABLES).flatMap(([title, prefixes]) =>
    rowsOf(page, title).flatMap(({ names, cells }) => prefixes.flatMap((prefix) => names.map((name) => [prefix + name, cells[0]]))),
  ),
);
const keysWith = (pattern: RegExp): string[] => [...rows].filter(([, text]) => pattern.test(text)).map(([key]) => key);

/** The readers ask for every key that they know, whether or not the file has it. Returns the keys for which each method was called. */
function recordKeys(): Record<string, Set<string>> {
  const { get, ignore, unsupported, withoutEffect } = Keys.prototype;
  const originals = { get, ignore, unsupported, withoutEffect };
  const calls = {};
  for (const [method, original] of Object.entries(originals)) {
    calls[method] = new Set();
    Keys.prototype[method] = function (...given) {
      const path = this.self.path.replaceAll(/\b(?:base|stored|nofile)\b/g, "NAME").replaceAll(/\[\d+\]/g, "[]");
      for (const name of method === "ignore" ? given : given.slice(0, 1)) calls[method].add(path === "" ? name : `${path}.${name}`);
      return original.apply(this, given);
    };
  }
  try {
    translate({ "compose.yaml": PROJECT, "other.yaml": "services: {}" });
  } finally {
    Object.assign(Keys.prototype, originals);
  }
  return calls;
}

const { get, ignore, unsupported, withoutEffect } = recordKeys();

test("the reference has every Compose key that the translation knows", (t) => {
  t.deepEqual(missingFrom(rows.keys(), get.union(ignore)), [], "describe these keys in the page");
});

test("the reference calls a Compose key unknown exactly if the translation does not know it", (t) => {
  t.deepEqual(missingFrom(get.union(ignore), rows.keys()), keysWith(/^Refused as an unknown key/));
});

test("the reference states which Compose keys are refused, have no effect, or are ignored", (t) => {
  t.deepEqual(keysWith(/^Refused(?:\.|$)/).sort(), [...unsupported].sort());
  t.deepEqual(missingFrom(withoutEffect, keysWith(/^No effect/)), [], "these keys have an effect, or get no warning");
  t.deepEqual(missingFrom(keysWith(/^No effect|warns/), withoutEffect), [], "the page must state that apply warns of these keys");
  t.deepEqual(missingFrom(ignore.difference(get), keysWith(/^Ignored/)), [], "these keys are not ignored");
});

test("the reference states the default resources and grace period of a Compose service", (t) => {
  const { web } = translate("services: { web: { image: x } }").apps;
  t.true(rows.get("services.NAME.mem_reservation").includes(`The default is ${web.mem} MiB,`));
  t.true(rows.get("services.NAME.deploy.resources.reservations.cpus").includes(`The default is ${web.cpus},`));
  t.true(rows.get("services.NAME.stop_grace_period").endsWith(`by default ${web.taskKillGracePeriodSeconds} s`));
  t.deepEqual(web.resourceLimits, { cpus: "unlimited", mem: "unlimited" });
});
