/** Translates the table in layers.ts into rules for dependency-cruiser. */
import { agentShell, type Layer, layers, type ModuleRestriction, pureLayers, restrictions } from "./layers.ts";

interface Rule {
  readonly name: string;
  readonly comment: string;
  readonly severity: "error";
  readonly from: Readonly<Record<string, unknown>>;
  readonly to: Readonly<Record<string, unknown>>;
}

function lintRules(): Rule[] {
  return [...layers.flatMap(layerRules), ...restrictions.map(restrictionRule), ...generalRules];
}

export function lintConfiguration() {
  return {
    forbidden: lintRules(),
    options: {
      // Type-only imports count, too.
      tsPreCompilationDeps: true,
      doNotFollow: { path: ["node_modules", "^src/wire/gen/"] },
      enhancedResolveOptions: { exportsFields: ["exports"], conditionNames: ["node", "import", "default", "types"] },
    },
  };
}

function layerRules({ path, imports, types = [] }: Layer): Rule[] {
  const from = inLayer(path);
  const allowed = [path, ...imports, ...types];
  const rules: Rule[] = [
    {
      name: `layer ${path}`,
      comment: `src/${path} may import: ${[...imports, ...types.map((layer) => `${layer} (types)`)].join(", ") || "nothing"}`,
      severity: "error",
      from,
      to: { path: "^src/", ...outside(allowed) },
    },
  ];
  if (types.length > 0) {
    rules.push({
      name: `layer ${path}, types only`,
      comment: `src/${path} may import only types of: ${types.join(", ")}`,
      severity: "error",
      from,
      to: { ...insideAny(types), dependencyTypesNot: ["type-only"] },
    });
  }
  return rules;
}

function restrictionRule({ name, modules, paths: allowed }: ModuleRestriction): Rule {
  const names = `(${modules.join("|")})(/|$)`;
  return {
    name: `only-in ${name}`,
    comment: `${modules.join(", ")}: only in ${allowed.join(", ") || "nowhere"}`,
    severity: "error",
    from: { path: "^src/", ...(allowed.length > 0 ? { pathNot: allowed.map(pattern) } : {}) },
    // A package appears under its resolved path, or under its name if it could not be resolved.
    to: { path: [`^${names}`, `^node:${names}`, `node_modules/${names}`], pathNot: "^src/" },
  };
}

const generalRules: readonly Rule[] = [
  {
    name: "src-stands-alone",
    comment: "src imports nothing of test, scripts, chaos, examples or any other folder of the project",
    severity: "error",
    from: { path: "^src/" },
    to: { pathNot: ["^src/", "node_modules/"], dependencyTypes: ["local", "localmodule", "aliased"] },
  },
  {
    name: "known-layers",
    comment: "every file of src belongs to a layer of scripts/check/layers.ts",
    severity: "error",
    from: { path: "^src/", pathNot: layers.map(({ path }) => pattern(path)) },
    to: {},
  },
  {
    name: "pure",
    comment: "util/base and core import neither npm nor node",
    severity: "error",
    from: { path: pureLayers.map(pattern) },
    to: { pathNot: "^src/" },
  },
  {
    name: "public-sdk",
    comment: "frameworks import the SDK only through src/sdk/index.ts",
    severity: "error",
    from: { path: "^src/frameworks/" },
    to: { path: "^src/sdk/", pathNot: "^src/sdk/index\\.ts$" },
  },
  {
    name: "agent-loop",
    comment: "the agent's loop reaches copies, disk health and volumes only through src/agent/feature.ts",
    severity: "error",
    from: { path: agentShell.loop.map(pattern) },
    to: { path: agentShell.features.map(pattern) },
  },
  {
    name: "resolvable",
    comment: "every import leads somewhere",
    severity: "error",
    from: { path: "^src/" },
    to: { couldNotResolve: true },
  },
  {
    name: "declared-packages",
    comment: "src imports only packages that package.json lists as dependencies, or as its users' own; the UI's packages are bundled",
    severity: "error",
    from: { path: "^src/", pathNot: "^src/ui/" },
    to: { dependencyTypes: ["npm-dev", "npm-no-pkg", "npm-unknown"], dependencyTypesNot: ["type-only", "npm-peer"] },
  },
];

/** Matches a folder or a file. */
function pattern(layer: string): string {
  return `^src/${layer}(/|\\.ts$)`;
}

function inLayer(path: string) {
  const nested = layers.map((layer) => layer.path).filter((other) => other.startsWith(`${path}/`));
  return { path: pattern(path), ...(nested.length > 0 ? { pathNot: nested.map(pattern) } : {}) };
}

/** A layer's pattern also matches the layers inside its folder, so those are excluded by name unless they are allowed, too. */
function outside(allowed: readonly string[]) {
  const excluded = layers.map(({ path }) => path).filter((path) => !allowed.includes(path) && allowed.some((layer) => path.startsWith(`${layer}/`)));
  const open = allowed.map((layer) => {
    const holes = excluded.filter((path) => path.startsWith(`${layer}/`)).map((path) => `(?!${path}/)`);
    return `^src/${holes.join("")}${layer}(/|\\.ts$)`;
  });
  return { pathNot: open };
}

function insideAny(paths: readonly string[]) {
  return { path: paths.map((path) => inLayer(path).path) };
}
