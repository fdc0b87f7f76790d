import { readFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";

const REFERENCE = join(import.meta.dirname, "../../docs/reference");
const read = (path) => readFileSync(join(REFERENCE, path), "utf8");

test("each automatic reaction has a trigger, an effect, a brake, and a test that exists", (t) => {
  const rows = read("reactions.md").split("\n## ")[0].match(/^\|.*/gm).slice(2);
  for (const row of rows) {
    const cells = row.split("|").slice(1, -1);
    t.is(cells.filter((cell) => cell.trim() !== "").length, 5, row);
    const links = [...cells.at(-1).matchAll(/\]\((\S+\.test\.ts) "([^"]+)"\)/g)];
    t.not(links.length, 0, row);
    for (const [, file, title] of links) t.true(read(file).includes(`"${title}"`), `${file} has no test "${title}"`);
  }
});
