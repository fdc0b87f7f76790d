/** What the pages of the project point to: links, headings, and files that are named in passing. */
import { existsSync, readFileSync, statSync } from "node:fs";
import { dirname, join, normalize } from "node:path";

/** Folders in which a page may leave out the beginning of a file's path. */
const SHORTENED = ["", "src", "src/core", "src/core/master"];

/** Links to other pages and files, as `docs/mesos/sdk.md#events`, also at the end of the page (`[6.2]: tasks.md#6.2`); not those to other sites. */
export function linksIn(page: string): string[] {
  const links = withoutCode(page).matchAll(/\]\(([^()\s]+)\)|^\[[^\]]+\]: (\S+)$/gm);
  return [...links].map(([, target, defined]) => target ?? defined!).filter((target) => !/^[a-z]+:/.test(target));
}

/** Rules that a page refers to as `[6.2]` without a link at its end. */
export function unlinkedIn(page: string): string[] {
  const referred = [...withoutCode(page).matchAll(/(\[I?\d[\d.]*\])(?![(:])/g)].map(([, reference]) => reference!);
  return [...new Set(referred)].filter((reference) => !page.includes(`\n${reference}: `));
}

/** What links can point to within a page: headings, as GitHub names them, and anchors of its own. */
export function anchorsIn(page: string): string[] {
  const headings = [...page.replaceAll(/^```.*?^```/gms, "").matchAll(/^#+ (.+)$/gm)].map(([, text]) => slugOf(text!));
  return [...headings, ...[...page.matchAll(/<a id="([^"]+)">/g)].map(([, id]) => id!)];
}

/** Paths in backticks: `core/master/machine.ts`. */
export function pathsIn(page: string): string[] {
  return [...page.matchAll(/`([\w.-]+(?:\/[\w.-]+)+\.(?:ts|sh|proto|md))`/g)].map(([, path]) => path!);
}

/** Links, paths and references of a page that lead nowhere. `root`: the folder of the project, `file`: the page in it. */
export function deadEnds(root: string, file: string): string[] {
  const page = readFileSync(join(root, file), "utf8");
  const links = linksIn(page).filter((link) => {
    const [path = "", anchor] = link.split("#");
    const target = path === "" ? file : normalize(join(dirname(file), path));
    if (!existsSync(join(root, target))) return true;
    if (anchor === undefined) return false;
    return !statSync(join(root, target)).isFile() || !anchorsIn(readFileSync(join(root, target), "utf8")).includes(decodeURIComponent(anchor));
  });
  const paths = pathsIn(page).filter((path) => ![dirname(file), ...SHORTENED].some((folder) => existsSync(join(root, folder, path))));
  return [...links, ...paths, ...unlinkedIn(page)];
}

function withoutCode(page: string): string {
  return page.replaceAll(/^```.*?^```/gms, "").replaceAll(/`[^`\n]*`/g, "`");
}

function slugOf(heading: string): string {
  return heading.toLowerCase().replaceAll(/\[([^\]]*)\]\([^)]*\)/g, "$1").replaceAll(/[^\p{L}\p{N}_ -]/gu, "").replaceAll(" ", "-");
}
