/** Links between the project's pages lead somewhere, and to the file that their text names. */
import { existsSync, globSync, readFileSync, statSync } from "node:fs";
import { join, normalize } from "node:path";
import test from "ava";

const root = join(import.meta.dirname, "../..");
const pages = globSync(["*.md", "chaos/README.md", "docs/**/*.md", "examples/**/*.md"], { cwd: root });
const text = (page: string): string => readFileSync(join(root, page), "utf8").replace(/```[^]*?```/g, "");

/** As GitHub names them: of headings, and those that are written out. */
function anchorsOf(target: string): Set<string> {
  // A link to a directory shows its README.
  const page = statSync(join(root, target)).isDirectory() ? join(target, "README.md") : target;
  const headings = [...text(page).matchAll(/^#+ (.*)$/gm)].map(([, heading]) => heading!.toLowerCase().replace(/[^\p{L}\p{N}_ -]/gu, "").replaceAll(" ", "-"));
  return new Set([...headings, ...[...text(page).matchAll(/<a id="([^"]+)"/g)].map(([, id]) => id!)]);
}

for (const page of pages) {
  test(`the links of ${page} lead somewhere`, (t) => {
    const links = [...text(page).matchAll(/\]\(([^)\s]+)\)|^\[[^\]]+\]: (\S+)$/gm)].map(([, inline, below]) => (inline ?? below)!);
    const broken = links.filter((link) => {
      if (/^https?:/.test(link)) return false;
      const [path = "", anchor] = link.split("#");
      const target = path === "" ? page : normalize(join(page, "..", path));
      return !existsSync(join(root, target)) || (anchor !== undefined && !anchorsOf(target).has(anchor));
    });
    t.deepEqual(broken, []);
  });
}

/** Returns the links whose text is a file's name or path, but not that of their target. */
function misnamedLinks(page: string, content: string): string[] {
  const links = [...content.matchAll(/\[`?([\w./-]+\.(?:tsx?|m?js|md|sh|proto|java|go|py|rb|ya?ml|json))`?\]\((?!https?:)([^)#\s]+)[^)]*\)/g)];
  return links.filter(([, name, path]) => name !== path && !join("/", page, "..", path!).endsWith(`/${name}`)).map(([link]) => link);
}

test("a link whose text names a file leads to that file", (t) => {
  const misnamed = pages.flatMap((page) => misnamedLinks(page, text(page)).map((link) => `${page}: ${link}`));
  t.deepEqual(misnamed, []);
});

test("a link's text is compared with whole parts of its target's path", (t) => {
  const wrong = ["[old.ts](../src/new.ts)", "[peers.ts](../src/dead-peers.ts)", "[`src/a.ts`](../test/a.ts)", "[a.md](b.md#a)"];
  const right = ["[a.ts](../src/a.ts)", "[docs/b.md](b.md#c)", "[the guide](b.md)", "[6.2](tasks.md#6.2)"];
  t.deepEqual(misnamedLinks("docs/page.md", [...wrong, ...right].join(" ")), wrong);
});

test("the manual's index lists every page", (t) => {
  const index = text("docs/README.md");
  const missing = globSync("*/*.md", { cwd: join(root, "docs") }).filter((name) => !name.startsWith("protocol/") && !index.includes(`](${name})`));
  t.deepEqual(missing, []);
});

test("the README shows examples/web.yaml as it is", (t) => {
  const [, shown] = /```yaml\n([^]*?)```/.exec(readFileSync(join(root, "README.md"), "utf8"))!;
  t.is(shown, text("examples/web.yaml"));
});
