/**
 * Rejects new file system calls that a task's path could block (8.18). It counts, for each file:
 *
 * - synchronous calls, in all code that an agent runs;
 * - asynchronous calls outside `onHostPath`, in the code that handles the paths of tasks.
 *
 * blocking-sites.ts lists the accepted ones. So the author of a new call must decide who chooses its path.
 */
import * as ts from "typescript/ast";
import { BLOCKING_SITES, type BlockingSites } from "./blocking-sites.ts";
import { isNameOfSomethingOwn, lineOf, parse, walk } from "./tidy.ts";

const AGENT_CODE = ["src/agent/", "src/api/", "src/util/"];
const TASK_PATH_CODE = ["src/agent/containers/oci/", "src/agent/images/archive", "src/agent/runs/"];
/** Modules with functions that take a path. */
const MODULES = /^(?:node:)?(?:fs|child_process|fs\/promises)$|\/(?:make-directory|replace-file|is-present|path-walk)\.ts$/;
const NOT_CALLS = ["constants", "ACCESS", "mayAccess", "requireAccess"];
const GUARD = "onHostPath";

/** `sources` has the text of each file. Returns findings as `file: what is wrong`. */
export function blockingFindings(sources: ReadonlyMap<string, string>, sites: BlockingSites = BLOCKING_SITES): string[] {
  const listed = Object.values(sites).flatMap((files) => Object.entries(files));
  return [...sources].flatMap(([file, text]) => {
    const lines = blockingLines(file, text);
    const accepted = listed.reduce((sum, [name, count]) => (name === file ? sum + count : sum), 0);
    if (lines.length <= accepted) return [];
    const found = `${file}: has ${lines.length} calls that can block (line ${lines.join(", ")})`;
    const remedy = `If a task can choose the path, make an asynchronous call inside ${GUARD} (src/agent/util/host-paths.ts). Otherwise correct the list.`;
    return [`${found}, but scripts/check/blocking-sites.ts lists ${accepted}. ${remedy}`];
  });
}

/** Returns a line number for each such call, and for each other use of its function. */
export function blockingLines(file: string, text: string): number[] {
  const handlesTaskPaths = TASK_PATH_CODE.some((prefix) => file.startsWith(prefix));
  if (!AGENT_CODE.some((prefix) => file.startsWith(prefix)) || (!handlesTaskPaths && !text.includes("Sync"))) return [];
  const source = parse(file, text);
  const imported = new Map(source.statements.filter(ts.isImportDeclaration).flatMap(importedNames));
  const isBlocking = (node: ts.Identifier): boolean => {
    if (ts.findAncestor(node, (each) => ts.isImportDeclaration(each) || ts.isTypeNode(each)) !== undefined) return false;
    const isOwn = isNameOfSomethingOwn(node);
    const name = (isOwn ? undefined : imported.get(node.text)) ?? node.text;
    if (/^(?!generateKeyPair|randomFill)[a-z]\w*Sync$/.test(name)) return !ts.isFunctionDeclaration(node.parent);
    return handlesTaskPaths && !isOwn && imported.has(node.text) && !isGuarded(node);
  };
  const lines: number[] = [];
  walk(source, (node) => void (ts.isIdentifier(node) && isBlocking(node) && lines.push(lineOf(source, node))));
  return lines;
}

/** Returns each local name with its exported one. */
function importedNames({ moduleSpecifier, importClause }: ts.ImportDeclaration): [string, string][] {
  if (importClause === undefined || !MODULES.test((moduleSpecifier as ts.StringLiteral).text)) return [];
  const { name, namedBindings } = importClause;
  const bound = namedBindings === undefined ? [] : ts.isNamedImports(namedBindings) ? namedBindings.elements : [namedBindings];
  const names = bound.map((each): [string, string] => [each.name.text, (("propertyName" in each && each.propertyName) || each.name).text]);
  if (name !== undefined) names.push([name.text, name.text]);
  return names.filter(([, exported]) => !NOT_CALLS.includes(exported));
}

function isGuarded(node: ts.Node): boolean {
  return ts.findAncestor(node, (each) => ts.isCallExpression(each) && each.expression.getText() === GUARD) !== undefined;
}
