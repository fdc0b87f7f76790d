/** Known mistakes that the tests of this folder and of ../homes must find: `npm run sim:room-bugs [PART OF A NAME]`. */
import { spawnSync } from "node:child_process";
import { type SourceBug, withPlanted } from "../../../../../chaos/plant-bug.ts";
import { HOME_BUGS, type HomeBug } from "../homes/planted-bugs.ts";

const MACHINE = "src/frameworks/services/machine";
const PARTS = ["src", "chaos", "scripts", "test/frameworks", "test/core", "test/support", "package.json"];

export const PLANTED_BUGS: readonly (SourceBug | HomeBug)[] = [
  {
    name: "an instance without a successor stops below its service's minimum",
    file: `${MACHINE}/room/needs.ts`,
    find: "spareOf(state, need, instance.service) > 0",
    replace: "true",
    breaks: ["I86"],
  },
  {
    name: "a command moves the instances of another owner",
    file: `${MACHINE}/placement/room-rule.ts`,
    find: 'cause === "loss" || cause === "drain"',
    replace: "true",
    breaks: ["I86"],
  },
  {
    name: "a recovery that keeps failing keeps moving instances",
    file: `${MACHINE}/room/needs.ts`,
    find: "|| hasDisturbedTooOften(state, need) ",
    replace: "",
    breaks: ["I86"],
  },
  ...HOME_BUGS,
];

if (import.meta.main) {
  for (const bug of PLANTED_BUGS.filter(({ name, breaks }) => `${breaks[0]} ${name}`.includes(process.argv[2] ?? ""))) {
    const [folder, title] = "title" in bug ? ["homes", bug.title] : ["room", "I86"];
    const args = ["node_modules/ava/entrypoints/cli.js", "--tap", "--match", `*${title}*`, `test/frameworks/services/machine/${folder}/*.test.ts`];
    const { stdout, stderr } = await withPlanted(bug, PARTS, async (cwd) => spawnSync(process.execPath, args, { cwd, encoding: "utf8" }));
    const found = new RegExp(`^not ok .*${bug.breaks[0]}.*`, "m").exec(stdout)?.[0];
    console.log(found === undefined ? `MISSED  ${bug.name}\n${stderr}` : `found   ${bug.name}: ${found}`);
    if (found === undefined) process.exitCode = 1;
  }
}
