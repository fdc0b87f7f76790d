/** Every public function of the SDK passes its options to `checkOptions`. The compiler then compares the keys with their type. */
import { fileURLToPath } from "node:url";
import test from "ava";
import * as ts from "typescript/ast";
import { API, ModuleKind, SymbolFlags } from "typescript/sync";

const SOURCE = fileURLToPath(new URL("../../src/", import.meta.url));
const ENTRY_POINTS = ["sdk/index.ts", "testing/index.ts"].map((path) => SOURCE + path);
/** It implements the interface `FrameworkStore`, and is not exported itself. */
const IMPLEMENTATIONS = [`${SOURCE}sdk/store/remote-store.ts`];

/** Parameters of these types are records, events or collaborators. They often have further fields, which are no mistake. */
const DATA = new Set([
  "AgentTraits",
  "DiskFailure",
  "Epoch",
  "Machine",
  "OfferedResources",
  "OperationReference",
  "Owner",
  "PipelineChange",
  "SchedulerEvent",
  "StoreChange",
  "StoreUsage",
  "StoredLaunch",
  "TaskReference",
  "TrackerCall",
  "UserCredentials",
  "WithResources",
  // `desiredOf` checks it, because the same parameter may be a protobuf message.
  "DesiredTask",
  // `MesarchError` is shared with the web UI, which has no process warnings.
  "ErrorDetail",
]);

const compiler = new API();
test.after.always(() => compiler.close());
const program = compiler.createProgram(ENTRY_POINTS, { module: ModuleKind.NodeNext, allowImportingTsExtensions: true, types: [], noLib: true });
const checker = program.getProject().checker;

const resolve = (symbol) => (symbol !== undefined && symbol.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol);
const isOurs = (node) => node.getSourceFile().fileName.startsWith(SOURCE) && !node.getSourceFile().fileName.includes("/wire/gen/");
const isInternal = (node) =>
  ts.getJSDocTags(node).some(({ tagName }) => tagName.text === "internal") ||
  (node.name && ts.isPrivateIdentifier(node.name)) ||
  (ts.getCombinedModifierFlags(node) & ts.ModifierFlags.Private) !== 0;
const nodesOf = (symbol) => symbol?.declarations.map((handle) => handle.resolve()) ?? [];
const declarationsOf = (name) => nodesOf(resolve(checker.getSymbolAtLocation(name))).filter(isOurs);
const exportsOf = (path) => checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(path))).map(resolve);

/** Returns the functions, constructors and methods that a user can reach from this declaration. */
function callables(declaration, seen) {
  if (seen.has(declaration) || !isOurs(declaration) || isInternal(declaration)) return [];
  seen.add(declaration);
  if (ts.isFunctionLike(declaration)) return declaration.body === undefined ? [] : [declaration];
  if (ts.isVariableDeclaration(declaration)) return declaration.initializer === undefined ? [] : callables(declaration.initializer, seen);
  if (ts.isPropertyDeclaration(declaration) && declaration.type && ts.isTypeReferenceNode(declaration.type)) {
    const classes = declarationsOf(declaration.type.typeName).filter((each) => each.getSourceFile().fileName.startsWith(`${SOURCE}sdk/`));
    return classes.flatMap((each) => callables(each, seen));
  }
  if (!ts.isClassDeclaration(declaration)) return [];
  const bases = (declaration.heritageClauses ?? []).flatMap(({ types }) => types).flatMap((base) => declarationsOf(base.expression ?? base.typeName));
  return [...bases, ...declaration.members].flatMap((each) => callables(each, seen));
}

/** Whether the type describes a plain object with named keys, other than a protobuf message or one of `DATA`. */
function hasOptions(type) {
  if (type === undefined || ts.isFunctionTypeNode(type) || ts.isIndexedAccessTypeNode(type)) return false;
  if (ts.isTypeLiteralNode(type)) return true;
  if (!ts.isTypeReferenceNode(type)) return type.forEachChild((child) => ts.isTypeNode(child) && hasOptions(child)) === true;
  const name = type.typeName.getText().split(".").at(-1);
  if (/Options$/.test(name)) return true;
  if (DATA.has(name) || name === "DeepPartial") return false;
  const describesOptions = (each) =>
    ts.isInterfaceDeclaration(each) ? !each.members.some(ts.isMethodSignatureDeclaration) : ts.isTypeAliasDeclaration(each) && hasOptions(each.type);
  return declarationsOf(type.typeName).some(describesOptions) || (type.typeArguments ?? []).some(hasOptions);
}

function isChecked(parameter) {
  const isCheck = (node) =>
    (ts.isCallExpression(node) && node.expression.getText() === "checkOptions" && node.arguments[1].getText() === parameter.name.getText()) ||
    node.forEachChild(isCheck);
  return Boolean(isCheck(parameter.parent.body));
}

const nameOf = ({ parent: callable, name }) =>
  `${[callable.parent.name, callable.name].flatMap((each) => each?.getText() ?? []).join(".")}(${name.getText()})`;

test("every export of the SDK and of mesarch/testing checks the keys of its options", (t) => {
  const seen = new Set();
  const declarations = [...ENTRY_POINTS, ...IMPLEMENTATIONS].flatMap(exportsOf).flatMap(nodesOf);
  const parameters = declarations.flatMap((each) => callables(each, seen)).flatMap((each) => each.parameters.filter(({ type }) => hasOptions(type)));
  const names = parameters.map(nameOf);
  for (const name of ["commandTask(options)", "OperatorQueries.tasks(filter)", "Maintenance.add(window)", "startTestCluster(options)"]) {
    t.true(names.includes(name), `the search finds ${name}`);
  }
  t.deepEqual(parameters.filter((each) => !isChecked(each)).map(nameOf), []);
});
