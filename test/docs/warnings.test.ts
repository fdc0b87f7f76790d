/** docs/reference/warnings.md explains every warning of the product, and none that there is not. */
import { existsSync, globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { speakers, warningsIn } from "../../scripts/docs/warnings.ts";

const root = join(import.meta.dirname, "../..");
const read = (file: string): string => readFileSync(join(root, file), "utf8");
const sources = globSync("src/**/*.ts", { cwd: root, exclude: ["src/wire/gen"] });

/** The beginnings of messages, in the first column of the page's tables. */
const explained = read("docs/reference/warnings.md")
  .split("\n")
  .filter((line) => line.startsWith("| `"))
  .flatMap((line) => [...line.split(" | ")[0]!.matchAll(/`([^`]+)`/g)].map(([, message]) => message!));
const given = sources.flatMap((file) => warningsIn(file, read(file)));

test("each warning of the code is explained", (t) => {
  t.true(given.length > 50);
  t.deepEqual(given.filter((text) => !explained.some((beginning) => text.startsWith(beginning))), []);
});

test("each warning that is explained is one of the code", (t) => {
  t.deepEqual(explained.filter((beginning) => !given.some((text) => text.startsWith(beginning))), []);
  t.deepEqual(Object.keys(speakers).filter((file) => !existsSync(join(root, file))), []);
});

test("warnings are found in calls, in alarms, and in what puts them into words", (t) => {
  const code = `
    log.warn("the disk is full", { path });
    log.info("all is well here");
    report.alarm("cause", \`agent \${id} is lost: \` + "look for it");
    tx.send({ kind: "alarm", cause: "a", message: \`\${n} agents are away\` });
    function doubtsOf() { return ["a member is too old"]; }
    function other() { return ["no warning at all"]; }
  `;
  t.deepEqual(warningsIn("src/master/etcd/membership.ts", code), ["the disk is full", "agent … is lost: look for it", "… agents are away", "a member is too old"]);
});
