/**
 * The rules of docs/protocol, and who cites them: `node scripts/check/rules-cited.ts [RULE … | --missing | --index]`.
 *
 *   (nothing)   each rule with the tests whose titles cite it
 *   RULE …      what a rule or an invariant says (6.2, I8), and the code and the tests that cite it
 *   --missing   the rules that no test cites
 *   --index     the title of each rule
 */
import { readdirSync, readFileSync } from "node:fs";
import { join, relative } from "node:path";
import { testTitles } from "./tidy.ts";

const root = join(import.meta.dirname, "../..");

export interface Citation {
  readonly rule: string;
  readonly file: string;
  readonly title: string;
}

/** Numbers of the rules of a page, in their order: each begins with an anchor, and a title that ends with its number. */
export function rulesIn(page: string): string[] {
  return [...page.matchAll(/^<a id="(\d+\.\d+)"><\/a>\*\*.+ \(\1\)\.\*\*/gm)].map(([, rule]) => rule!);
}

/** What a page says of a rule (6.2) or an invariant (I8), without its links. */
export function ruleText(page: string, rule: string): string | undefined {
  const from = page.indexOf(`<a id="${rule}"></a>`);
  if (from < 0) return undefined;
  const text = page.slice(from).replace(/^<a id="[^"]+"><\/a>/, "");
  const end = text.search(rule.startsWith("I") ? /\n/ : /\n+(<a id=|#|\[[\w.]+\]: )/);
  return text.slice(0, end < 0 ? undefined : end).replaceAll(/\[(I?[\d.]+)\]/g, "$1").trim();
}

/** A line for each rule: where it is, and its title. */
function ruleIndex(): string[] {
  const lines = readProtocol().flatMap(({ file, page }) =>
    [...page.matchAll(/^<a id="(\d+\.\d+)"><\/a>\*\*(.+) \(\1\)\.\*\*/gm)].map(([, rule, title]) => ({ rule: rule!, line: `${rule!.padEnd(6)}${title}  [${file}]` })),
  );
  return lines.toSorted((a, b) => inOrder(a.rule, b.rule)).map(({ line }) => line);
}

function inOrder(a: string, b: string): number {
  const [[section = 0, number = 0], [otherSection = 0, otherNumber = 0]] = [a.split(".").map(Number), b.split(".").map(Number)];
  return section - otherSection || number - otherNumber;
}

/** Rules that a text names: `6.2: …`, `… (7.4, 9.1)`. Sections of other documents and versions are none. */
export function citedIn(text: string): string[] {
  const ours = text.replaceAll(/\b(Mesos|Node|etcd|version)\s+[\d.,\s-]+(and\s+[\d.]+)?/gi, " ");
  return [...ours.matchAll(/(?<![\w.:/-])([1-9]\d?\.\d{1,2})(?![\w./%]|-\d|\s?(ms|s|MiB|GiB)\b)/g)].map(([, rule]) => rule!);
}

export function readRules(): string[] {
  return readProtocol().flatMap(({ page }) => rulesIn(page)).sort(inOrder);
}

export function readCitations(): Citation[] {
  return filesIn("test").flatMap((file) => {
    const titles = testTitles(file, read(file));
    return titles.flatMap((title) => [...new Set(citedIn(title))].map((rule) => ({ rule, file, title })));
  });
}

function readProtocol(): { readonly file: string; readonly page: string }[] {
  return readdirSync(join(root, "docs/protocol")).map((file) => ({ file, page: read(join("docs/protocol", file)) }));
}

function filesIn(folder: string): string[] {
  const names = readdirSync(join(root, folder), { recursive: true, encoding: "utf8" });
  return names.filter((name) => /\.(ts|sh|proto)$/.test(name)).map((name) => join(folder, name)).sort();
}

function read(file: string): string {
  return readFileSync(join(root, file), "utf8");
}

/** The rule, then a line for each place that cites it. */
function show(rule: string): void {
  const [text] = readProtocol().flatMap(({ page }) => ruleText(page, rule) ?? []);
  if (text === undefined) {
    console.error(`${rule}: there is no such rule; they are numbered like 6.2, invariants like I8`);
    process.exitCode = 2;
    return;
  }
  console.log(`${text}\n`);
  const isCitedIn = (line: string): boolean => (rule.startsWith("I") ? new RegExp(`\\b${rule}\\b`).test(line) : citedIn(line).includes(rule));
  for (const file of ["proto", "src", "chaos", "test"].flatMap(filesIn).filter((name) => !name.startsWith("src/wire/gen/"))) {
    for (const [at, line] of read(file).split("\n").entries()) {
      if (/^\s*(\/?\*|#)|\/\/|^\s*test\b/.test(line) && isCitedIn(line)) console.log(`${relative(process.cwd(), join(root, file))}:${at + 1}: ${line.trim()}`);
    }
  }
}

function showAll(): void {
  const rules = readRules();
  const citations = readCitations();
  const cited = Map.groupBy(citations, ({ rule }) => rule);
  for (const rule of rules) {
    for (const { file, title } of cited.get(rule) ?? []) console.log(`${rule.padEnd(6)}${title}  [${file}]`);
  }
  const unknown = citations.filter(({ rule }) => !rules.includes(rule));
  for (const { rule, file, title } of unknown) console.log(`${rule.padEnd(6)}IS NO RULE: ${title}  [${file}]`);
  console.log(`${rules.filter((rule) => cited.has(rule)).length} of ${rules.length} rules are named by tests`);
}

function showMissing(): void {
  const cited = new Set(readCitations().map(({ rule }) => rule));
  const rules = readRules();
  const missing = rules.filter((rule) => !cited.has(rule));
  for (const rule of missing) console.log(rule);
  console.log(`${missing.length} of ${rules.length} rules are named by no test`);
}

if (import.meta.main) {
  const asked = process.argv.slice(2);
  if (asked.includes("--missing")) showMissing();
  else if (asked.includes("--index")) console.log(ruleIndex().join("\n"));
  else if (asked.length > 0) asked.forEach(show);
  else showAll();
}
