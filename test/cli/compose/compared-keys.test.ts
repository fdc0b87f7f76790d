/** `scripts/interop podman` is too slow for CI, but its projects must keep up with the keys that the translation accepts. */
import test from "ava";
import { Keys } from "../../../src/cli/compose/report.ts";
import { filesOf } from "../../interop/podman/project.ts";
import { PROJECTS } from "../../interop/podman/projects.ts";
import { UNOBSERVED_KEYS } from "../../interop/podman/unobserved-keys.ts";
import { translate } from "./project.ts";

/** Replaces the names that a project chooses, as in `services.*.volumes[].type`. */
function patternOf(path: string, name: string): string {
  return [path, name]
    .filter(Boolean)
    .join(".")
    .replace(/^(services|networks|volumes|configs|secrets)\.[^.]+/, "$1.*")
    .replace(/^(services\.\*\.(?:networks|depends_on|ulimits))\.[^.]+/, "$1.*")
    .replaceAll(/\[\d+\]/g, "[]");
}

/** The readers ask for every key that they accept, whether or not the file has it. */
function recordKeys(): { accepted: string[]; used: string[] } {
  const [asked, refused, used] = [new Set<string>(), new Set<string>(), new Set<string>()];
  const { get, ignore, unsupported } = Keys.prototype;
  const record = ({ self }: Keys, name: string): void => {
    asked.add(patternOf(self.path, name));
    if (self.node.entries?.has(name)) used.add(patternOf(self.path, name));
  };
  Object.assign(Keys.prototype, {
    get(name) {
      record(this, name);
      return get.call(this, name);
    },
    ignore(...names) {
      for (const name of names) record(this, name);
      ignore.apply(this, names);
    },
    unsupported(name, remedy) {
      refused.add(patternOf(this.self.path, name));
      unsupported.call(this, name, remedy);
    },
  });
  try {
    for (const project of PROJECTS) {
      const { "probe.yaml": probe, ...files } = filesOf(project);
      translate({ ...files, "compose.probe.yaml": probe }, { profiles: ["*"] });
    }
  } finally {
    Object.assign(Keys.prototype, { get, ignore, unsupported });
  }
  // The loader has resolved `extends` before the readers run.
  if (PROJECTS.some(({ compose }) => compose.includes("extends:"))) used.add("services.*.extends");
  if (PROJECTS.some(({ compose }) => /^include:/m.test(compose))) used.add("include");
  return { accepted: [...asked.difference(refused)].filter((key) => !key.includes("x-mesarch")).sort(), used: [...used] };
}

test("each accepted Compose key is in a project of the comparison with podman, or listed with a reason", (t) => {
  const { accepted, used } = recordKeys();
  const listed = Object.values(UNOBSERVED_KEYS).flat();
  t.true(accepted.length > 150, `only ${accepted.length} keys were found`);
  const uncovered = accepted.filter((key) => !used.includes(key) && !listed.includes(key));
  t.deepEqual(uncovered, [], "add these keys to test/interop/podman/projects.ts, or to unobserved-keys.ts");
  const outdated = listed.filter((key) => used.includes(key) || !accepted.includes(key));
  t.deepEqual(outdated, [], "remove these keys from test/interop/podman/unobserved-keys.ts");
});
