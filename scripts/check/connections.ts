/**
 * Finds the places in `src` that open a connection, and rejects those that connection-sites.ts does not list. So the author of a new one must
 * decide who chooses its address, and use `TenantConnections` if a tenant does (25.7).
 */
import { basename, join } from "node:path";
import * as ts from "typescript/ast";
import { CONNECTION_SITES, type ConnectionSites } from "./connection-sites.ts";
import { isNameOfSomethingOwn, lineOf, parse, walk } from "./tidy.ts";

/** The exports that connect, by module. Our own functions are listed if they take any address. */
const CONNECTING: Readonly<Record<string, readonly string[] | "all">> = {
  net: ["connect", "createConnection", "Socket"],
  tls: ["connect", "TLSSocket"],
  http: ["request", "get", "Agent", "ClientRequest", "globalAgent", "WebSocket"],
  https: ["request", "get", "Agent", "globalAgent"],
  http2: ["connect"],
  dgram: ["createSocket", "Socket"],
  dns: ["Resolver", "promises"],
  "dns/promises": ["Resolver"],
  "@grpc/grpc-js": ["Client", "Channel", "makeClientConstructor", "makeGenericClientConstructor", "loadPackageDefinition"],
  etcd3: ["Etcd3"],
  "acme-client": "all",
  nodemailer: "all",
  axios: "all",
  undici: "all",
  ws: "all",
  "src/util/net/send-request.ts": ["sendRequest", "dial"],
  "src/util/net/metadata-request.ts": ["requestMetadata"],
  "src/security/api-connection.ts": ["sendRequest"],
  "src/wire/channel.ts": ["openClient", "probe"],
  "src/agent/health-checks/connection.ts": ["connectFromHost"],
  "src/agent/images/exchange.ts": ["Exchange"],
  "src/ingress/probe.ts": ["probe", "keepsConnections"],
  "src/frameworks/services/features/notifications/channels/send-http.ts": "all",
};
const GLOBALS: ReadonlySet<string> = new Set(["fetch", "WebSocket", "EventSource"]);
/** In a string: a program that connects, or the source of a helper process that does. */
const PROGRAMS = /(?:^|[|;&(] *)(?:curl|wget|nc|socat)(?:$| +-)|\/dev\/(?:tcp|udp)\/|\b(?:net|tls|https?)\.(?:connect|request|get)\(/m;
const MODULE_NAMES = Object.keys(CONNECTING).map((module) => (module.startsWith("src/") ? basename(module) : module));
const MENTIONS = new RegExp(
  `["'\`/:](?:${MODULE_NAMES.join("|")})["'\`/]|\\b(?:${[...GLOBALS].join("|")}|curl|wget|nc|socat|(?:net|tls|https?)\\.\\w+)\\b|/dev/(?:tcp|udp)/`,
);
/** This code runs in the user's browser. */
const EXEMPT = "src/ui/";

/** `sources` has the text of each file. Returns findings as `file: what is wrong`. */
export function connectionFindings(sources: ReadonlyMap<string, string>, sites: ConnectionSites = CONNECTION_SITES): string[] {
  const listed = new Map(Object.values(sites).flatMap((files) => Object.entries(files)));
  return [...new Set([...sources.keys(), ...listed.keys()])].flatMap((file) => {
    const [lines, expected] = [file.startsWith(EXEMPT) ? [] : connectingLines(file, sources.get(file) ?? ""), listed.get(file) ?? 0];
    if (lines.length === expected) return [];
    const found = `${file}: can open connections in ${lines.length} places${lines.length === 0 ? "" : ` (line ${lines.join(", ")})`}`;
    const remedy = "If a tenant can choose the address, use TenantConnections (src/util/net/connect.ts). Otherwise correct the list.";
    return [`${found}, but scripts/check/connection-sites.ts lists ${expected}. ${remedy}`];
  });
}

/** Returns a line number for each use of something that connects. */
export function connectingLines(file: string, text: string): number[] {
  // Most files need not be parsed.
  if (!MENTIONS.test(text)) return [];
  const source = parse(file, text);
  const imported = new Set(source.statements.filter(ts.isImportDeclaration).flatMap((statement) => connectingNames(file, statement)));
  const isUse = (node: ts.Node): boolean => {
    if (ts.isStringLiteralLikeNode(node) || ts.isTemplateLiteralToken(node)) return PROGRAMS.test(node.text) || isLoaded(file, node);
    if (!ts.isIdentifier(node)) return false;
    if (GLOBALS.has(node.text) && ts.isPropertyAccessExpression(node.parent) && node.parent.expression.getText() === "globalThis") return true;
    return isValue(node) && (imported.has(node.text) || (GLOBALS.has(node.text) && !isDeclared(source, node.text)));
  };
  const lines: number[] = [];
  walk(source, (node) => void (isUse(node) && lines.push(lineOf(source, node))));
  return lines;
}

function exportsOf(file: string, specifier: string): readonly string[] | "all" | undefined {
  const module = specifier.startsWith(".") ? join(file, "..", specifier) : specifier.replace(/^node:/, "");
  const name = [module, module.split("/")[0]!].find((each) => Object.hasOwn(CONNECTING, each));
  return name === undefined ? undefined : CONNECTING[name];
}

/** A whole module counts wherever it is used. */
function connectingNames(file: string, { moduleSpecifier, importClause }: ts.ImportDeclaration): string[] {
  const connecting = exportsOf(file, (moduleSpecifier as ts.StringLiteral).text);
  if (connecting === undefined || importClause === undefined) return [];
  const { name, namedBindings } = importClause;
  const isConnecting = (each: ts.ImportSpecifier): boolean =>
    connecting === "all" || ["default", ...connecting].includes((each.propertyName ?? each.name).text);
  const bound = namedBindings === undefined ? [] : ts.isNamedImports(namedBindings) ? namedBindings.elements.filter(isConnecting) : [namedBindings];
  return [...(name === undefined ? [] : [name.text]), ...bound.map((each) => each.name.text)];
}

/** Whether the string names such a module in `import()`, `require()`, `getBuiltinModule()` or `export … from`. */
function isLoaded(file: string, { parent, text }: ts.Node & { readonly text: string }): boolean {
  const isCall = ts.isCallExpression(parent) && /^import$|require|getBuiltinModule$/i.test(parent.expression.getText());
  return (isCall || (ts.isExportDeclaration(parent) && !parent.isTypeOnly)) && exportsOf(file, text) !== undefined;
}

/** False for an import, a type, the name of a property, and the right side of `instanceof`. */
function isValue(node: ts.Identifier): boolean {
  const { parent } = node;
  if (ts.isBinaryExpression(parent) && parent.operatorToken.kind === ts.SyntaxKind.InstanceOfKeyword) return false;
  if (ts.isBindingElement(parent) && parent.propertyName === node) return false;
  const isErased = ts.findAncestor(node, (each) => ts.isImportDeclaration(each) || (ts.isTypeNode(each) && !ts.isExpressionWithTypeArguments(each)));
  return isErased === undefined && !isNameOfSomethingOwn(node);
}

/** Whether the file has a variable of this name, which hides the global. */
function isDeclared(source: ts.SourceFile, name: string): boolean {
  let isFound = false;
  walk(source, (node) => {
    const declares = ts.isVariableDeclaration(node) || ts.isParameterDeclaration(node) || ts.isBindingElement(node) || ts.isFunctionDeclaration(node);
    isFound ||= declares && node.name?.getText() === name;
  });
  return isFound;
}
