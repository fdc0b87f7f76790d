/** Finds what the product warns of, for the page that explains each warning. What is filled in later is shown as `…`. */
import * as ts from "typescript/ast";
import { parse } from "../check/tidy.ts";

/** Calls that log a warning, or keep one for `mesarch status`. */
const CALLS = /\b(log|base)\??\.(warn|error)|alarm|warnings\.push|problems\.(note|add)|obstacleIs/i;
const WARNS = new RegExp(`(${CALLS.source})$`, "i");
/** Functions and constants that put warnings into words for others to give. */
export const speakers: Readonly<Record<string, readonly string[]>> = {
  "src/cli/daemons/run-master.ts": ["OPEN_WARNING"],
  "src/master/assembly/etcd-troubles.ts": ["describe", "describeStall"],
  "src/agent/containers/host/host-tools.ts": ["shortcomingsOf"],
  "src/core/master/agents/sessions.ts": ["epochRefused"],
  "src/core/master/agents/settlement/impossible-list.ts": ["whyImpossible"],
  "src/core/master/agents/settlement/table.ts": ["vanished", "ranOn", "twice", "untold"],
  "src/core/master/state/newcomers.ts": ["whyNoRoom"],
  "src/core/master/state/set-back.ts": ["isShown"],
  "src/core/model/client-warnings.ts": ["sharedPathWarning", "libprocessWarning"],
  "src/core/views/records.ts": ["agentJwtWarning"],
  "src/frameworks/services/features/notifications/channels/stored-channels.ts": ["warnings"],
  "src/master/etcd/expiry.ts": ["expiryWarnings"],
  "src/master/etcd/membership.ts": ["doubtsOf"],
  "src/master/reporting/master-report.ts": ["#outage"],
  "src/core/model/problems/cluster.ts": ["describeMissingMaster", "describeFailingBackups"],
  "src/core/model/problems/telemetry.ts": ["describeFrameworkExportFailure"],
  "src/core/model/releases.ts": ["releaseError"],
  "src/master/election/entrance.ts": ["describeRefusal"],
};
/** Shorter texts are names and parts of sentences. */
const SENTENCE_LENGTH = 12;

/** In the order of the file. */
export function warningsIn(file: string, text: string): string[] {
  const found: string[] = [];
  const names = speakers[file] ?? [];
  // Most files have none, and parsing takes long.
  if (names.length === 0 && !CALLS.test(text)) return found;
  const collect = (node: ts.Node): void => {
    const said = textOf(node);
    if (said === undefined) return node.forEachChild(collect);
    if (said.length >= SENTENCE_LENGTH && / /.test(said)) found.push(said);
  };
  const look = (node: ts.Node): void => {
    if (isWarning(node, names)) collect(node);
    else node.forEachChild(look);
  };
  look(parse(file, text));
  return found;
}

function isWarning(node: ts.Node, names: readonly string[]): boolean {
  if (ts.isCallExpression(node)) return WARNS.test(node.expression.getText());
  if (ts.isObjectLiteralExpression(node)) return node.properties.some((property) => property.getText() === 'kind: "alarm"');
  const isNamed =
    ts.isFunctionDeclaration(node) || ts.isMethodDeclaration(node) || ts.isGetAccessorDeclaration(node) || ts.isVariableDeclaration(node);
  return isNamed && names.includes(node.name?.getText() ?? "");
}

/** Of a literal, a template, or several that are joined. */
function textOf(node: ts.Node): string | undefined {
  if (ts.isStringLiteralLikeNode(node)) return node.text;
  if (ts.isTemplateExpression(node)) return node.head.text + node.templateSpans.map(({ literal }) => `…${literal.text}`).join("");
  if (!ts.isBinaryExpression(node) || node.operatorToken.kind !== ts.SyntaxKind.PlusToken) return undefined;
  const [left, right] = [textOf(node.left), textOf(node.right)];
  return left === undefined || right === undefined ? undefined : left + right;
}
