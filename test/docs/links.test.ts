/** Links in the project's pages, messages and comments lead somewhere, and to the file that their text names. */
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

/** Matches a page's path from the root, with an anchor or, as in "See PAGE, Heading.", with a heading. */
const PAGE_REFERENCE = /(See )?\b((?:docs|examples|chaos)\/[\w./-]+\.md|ARCHITECTURE\.md|CONTRIBUTING\.md|SECURITY\.md)(?:#([\w.-]*\w)|, ([\w ]+)\.)?/g;

/** Returns the references in a source file's text whose page or section does not exist. */
function brokenReferences(source: string): string[] {
  const broken = [...source.matchAll(PAGE_REFERENCE)].filter(([, see, page, anchor, heading]) => {
    if (!existsSync(join(root, page!))) return true;
    const section = anchor ?? (see === undefined ? undefined : heading?.toLowerCase().replaceAll(" ", "-"));
    return section !== undefined && !anchorsOf(page!).has(section);
  });
  return broken.map(([reference]) => reference);
}

test("messages and comments name pages and sections that exist", (t) => {
  const exclude = ["src/wire/gen", "**/node_modules", "**/target", "**/*.md"];
  const files = globSync("{src,scripts,examples,proto,drivers}/**", { cwd: root, exclude }).filter((file) => statSync(join(root, file)).isFile());
  const sources = files.map((file) => ({ file, source: readFileSync(join(root, file), "utf8") }));
  t.true(sources.filter(({ source }) => source.match(PAGE_REFERENCE) !== null).length > 30);
  const broken = sources.flatMap(({ file, source }) => brokenReferences(source).map((reference) => `${file}: ${reference}`));
  t.deepEqual(broken, []);
});

test("a reference in a message is checked with its anchor or heading", (t) => {
  const wrong = ["docs/none.md", "docs/upgrade/README.md#none", "See docs/upgrade/README.md, No such heading."];
  const right = ["docs/upgrade/README.md#etcd.", "docs/protocol/tasks.md#6.2", "See docs/upgrade/README.md, Roll back.", "docs/README.md, if you like."];
  t.deepEqual(brokenReferences([...wrong, ...right].join(" ")), wrong);
});

test("the manual's index has one row for each of the users' pages, and for no other", (t) => {
  const listed = [...text("docs/README.md").matchAll(/^\| \[.+?\]\((.+?)\)/gm)].map(([, name]) => name!);
  const forUsers = globSync("*/*.md", { cwd: join(root, "docs") }).filter((name) => !/^(protocol|internals)\//.test(name));
  t.deepEqual(listed.toSorted(), forUsers.toSorted());
});

test("CONTRIBUTING.md leads to the protocol, and to each page on the internals", (t) => {
  const expected = ["docs/protocol/README.md", ...globSync("docs/internals/*.md", { cwd: root })];
  t.deepEqual(expected.filter((page) => !text("CONTRIBUTING.md").includes(`](${page})`)), []);
});

test("the README shows examples/web.yaml as it is", (t) => {
  const [, shown] = /```yaml\n([^]*?)```/.exec(readFileSync(join(root, "README.md"), "utf8"))!;
  t.is(shown, text("examples/web.yaml"));
});
