/**
 * Who may import whom, as data: the one source of the dependency lint (`.dependency-cruiser.mjs`, `test/tidy.test.ts`);
 * ARCHITECTURE.md says why. Rooms are listed lowest first, and each may import only rooms above it in the list, so the
 * table cannot hold a cycle.
 */

export interface Room {
  /** Folder or file below `src`, without its extension. */
  readonly path: string;
  /** Rooms it may import. */
  readonly imports: readonly string[];
  /** Rooms of which it may import types only. */
  readonly types?: readonly string[];
}

/** What an adapter may know: never a machine, never another adapter. */
const ADAPTER = ["base", "model", "async", "files", "ports", "wire/gen", "telemetry"];
/** What the shell around a machine may know: its ports, but neither adapters nor transports. */
const SHELL = ["base", "model", "async", "ports", "wire", "wire/encoded", "wire/gen", "telemetry", "core/pipeline", "core/deadlines"];
/** Below all decisions. `wire/gen` is for types and enums; a check of its own keeps codecs out (see tidy.ts). */
const CORE = ["base", "model", "wire/gen"];

/** Folders of the master's machine, lowest first: each may import those before it. The machine itself stands above them. */
const MASTER = ["step", "state", "outbound", "offers", "operations", "executors", "tasks", "frameworks", "agents", "upkeep", "scheduler", "operator"];

/** What the shell around the machine knows of it. */
const MASTER_SEEN = ["core/master", "core/master/step", "core/master/state", "core/master/outbound"];

function masterRooms(): Room[] {
  const below = [
    ...CORE,
    "core/authorization",
    "core/pipeline",
    "core/deadlines",
    "core/registry",
    "core/allocator",
    "core/validation",
    "core/views",
  ];
  const paths = MASTER.map((name) => `core/master/${name}`);
  const folders = paths.map((path, at) => ({ path, imports: [...below, ...paths.slice(0, at)] }));
  return [...folders, { path: "core/master", imports: [...below, ...paths], types: ["ports"] }];
}

export const rooms: readonly Room[] = [
  { path: "base", imports: [] },
  // How people write amounts, which agents also do to their executors.
  { path: "config/units", imports: [] },
  // Generated: the messages are at once what is stored, what is said and what the machines decide upon.
  { path: "wire/gen", imports: [] },
  // How all who send encode.
  { path: "wire/encoded", imports: [] },
  // What both ends of a wire refuse alike.
  { path: "wire/uncompressed", imports: [] },
  // The bytes of the Mesos v1 HTTP API, for both of its ends.
  { path: "wire/recordio", imports: [] },
  { path: "wire/json", imports: ["base", "wire/gen"] },
  // What both ends of a wire count alike, and copy alike.
  { path: "wire/counting-reader", imports: ["wire/json"] },
  // What is too large to be decoded at once.
  { path: "wire/protobuf-steps", imports: ["wire/counting-reader", "wire/json"] },
  { path: "model", imports: ["base", "wire/gen"] },
  // Every way to dial, with its limits.
  { path: "wire/channel", imports: ["model", "wire/uncompressed"] },
  // What all who make files need, and node lacks.
  { path: "files", imports: ["base", "model", "wire/gen"] },
  { path: "core/pipeline", imports: ["base"] },
  { path: "core/deadlines", imports: ["base"] },
  // Who may do what: decided wherever it is known what it is about.
  { path: "core/authorization", imports: CORE },
  { path: "core/registry", imports: CORE },
  { path: "core/election", imports: ["base"] },
  { path: "core/allocator", imports: ["base", "model", "core/deadlines"] },
  // Interfaces and the values they speak of. Below the machines, which share those values (`RunState`, `Storage`).
  { path: "ports", imports: ["base", "model"], types: ["wire/gen"] },
  // Where connections come in that may be TLS.
  { path: "wire/handshake", imports: [], types: ["ports"] },
  { path: "wire/secure-port", imports: ["base", "model", "wire/handshake"], types: ["ports"] },
  // Pure shape and rules of messages, for whoever takes them.
  { path: "core/validation", imports: CORE, types: ["ports"] },
  // What operators see of rows; it declares what it wants to know of the leader, and never sees the machine.
  { path: "core/views", imports: [...CORE, "core/authorization", "core/registry"] },
  ...masterRooms(),
  { path: "core/agent", imports: [...CORE, "core/pipeline", "core/deadlines", "core/validation"], types: ["ports"] },
  { path: "wire", imports: ["base", "model", "core/registry", "ports", "wire/gen", "wire/counting-reader", "wire/encoded"] },
  // Both ends of a stream between masters, whatever carries it.
  { path: "wire/peer-stream", imports: [], types: ["ports", "wire/gen"] },
  { path: "async", imports: ["base"] },
  // Connections to servers outside the cluster: the CAs and the proxy of the host.
  { path: "egress", imports: ["base", "model"] },
  { path: "telemetry", imports: ["base", "async", "egress"] },
  // Certificates and tokens: who is who.
  {
    path: "identity",
    imports: ["base", "model", "async", "files", "egress", "telemetry", "core/authorization", "wire/gen", "wire/channel"],
    types: ["ports"],
  },
  { path: "etcd", imports: [...ADAPTER, "wire/channel"] },
  { path: "checkpoint", imports: [...ADAPTER, "wire/encoded"] },
  { path: "containers", imports: ADAPTER },
  // Runs what it needs as the task's user, as containers do, and marks in their ledger how far it got.
  { path: "fetcher", imports: [...ADAPTER, "containers"] },
  { path: "networks", imports: ADAPTER },
  { path: "checks", imports: ADAPTER },
  // Speaks to containerd, which it may start, and to registries.
  { path: "images", imports: [...ADAPTER, "egress", "wire/channel"] },
  // Another adapter: only tells who leads.
  { path: "zookeeper", imports: ["base", "model", "async", "telemetry", "wire/gen", "wire/json"] },
  // Speaks the master machine's inputs and outputs, which is why those may be named here; never its handlers' insides.
  {
    path: "api",
    imports: [
      "base",
      "model",
      "async",
      "ports",
      "wire",
      "wire/gen",
      "wire/encoded",
      "telemetry",
      "core/validation",
      "core/authorization",
      "core/views",
    ],
    types: ["core/master/step", "core/agent"],
  },
  { path: "api/own-process", imports: ADAPTER },
  // Also an adapter: of the api to the network, and of the network to the ports.
  {
    path: "grpc",
    imports: [
      ...ADAPTER,
      "wire/channel",
      "wire/handshake",
      "wire/secure-port",
      "wire/counting-reader",
      "wire/encoded",
      "wire/peer-stream",
      "wire/protobuf-steps",
      "wire/uncompressed",
      "api",
    ],
  },
  // The same api over HTTP/1.1, as Mesos has it.
  {
    path: "http",
    imports: [
      ...ADAPTER,
      "wire/encoded",
      "wire/json",
      "wire/protobuf-steps",
      "wire/recordio",
      "wire/handshake",
      "wire/secure-port",
      "core/validation",
      "api",
    ],
  },
  { path: "master", imports: [...SHELL, "core/registry", "core/election", "core/views", ...MASTER_SEEN, "api"] },
  { path: "agent", imports: [...SHELL, "config/units", "core/agent", "core/validation", "api"] },
  {
    path: "master/assembly",
    imports: [...ADAPTER, "wire", "egress", "identity", "api", "api/own-process", "grpc", "http", "etcd", "zookeeper", "master"],
  },
  {
    path: "agent/assembly",
    imports: [
      ...ADAPTER,
      "egress",
      "identity",
      "api",
      "api/own-process",
      "grpc",
      "http",
      "core/agent",
      "core/authorization",
      "agent",
      "checkpoint",
      "containers",
      "fetcher",
      "images",
      "networks",
      "checks",
    ],
  },
  {
    path: "sdk",
    imports: [
      ...["base", "model", "async", "files", "wire/gen", "wire/channel", "wire/counting-reader", "wire/encoded", "wire/uncompressed"],
      ...["wire/json", "wire/recordio", "config/units", "identity"],
    ],
    types: ["ports"],
  },
  // Compiles raw options into the types that shells and adapters declare, so it names those types.
  { path: "config", imports: ["base", "model", "config/units"], types: ["etcd", "master", "agent", "telemetry"] },
  { path: "dev", imports: ["base", "async", "files", "config", "config/units", "sdk", "etcd"] },
  // Composition roots: the one place where everything meets.
  {
    path: "cli",
    imports: [
      ...[
        "base",
        "model",
        "async",
        "files",
        "ports",
        "wire",
        "wire/gen",
        "egress",
        "telemetry",
        "identity",
        "etcd",
        "checkpoint",
        "containers",
        "fetcher",
        "images",
        "api",
      ],
      ...[
        "checks",
        "networks",
        "grpc",
        "http",
        "zookeeper",
        "master/assembly",
        "agent/assembly",
        "master",
        "agent",
        "sdk",
        "config",
        "config/units",
        "dev",
        "core/authorization",
        "core/master/step",
        "core/agent",
        "core/election",
      ],
    ],
  },
];

export interface Fence {
  readonly name: string;
  /** Packages (with all below them) or built-in modules. */
  readonly modules: readonly string[];
  /** Rooms that may import them. */
  readonly rooms: readonly string[];
}

/** What only some rooms may know. */
export const fences: readonly Fence[] = [
  { name: "etcd-client", modules: ["etcd3", "cockatiel"], rooms: ["etcd"] },
  // etcd3's calls take grpc-js deadlines, interceptors and status codes, so its adapter cannot do without them.
  { name: "grpc", modules: ["@grpc/grpc-js"], rooms: ["grpc", "sdk", "etcd", "images", "identity", "wire/channel", "wire/gen"] },
  { name: "certificates", modules: ["@peculiar/x509", "reflect-metadata", "jose"], rooms: ["identity"] },
  { name: "protobuf", modules: ["@bufbuild/protobuf"], rooms: ["wire", "wire/gen", "grpc", "http", "sdk"] },
  // The SDK knows the API alone, as users' programs do.
  { name: "telemetry-sdk", modules: ["@opentelemetry", "pino"], rooms: ["telemetry", "sdk/tracing"] },
  // containerd's hosts.toml has the same syntax.
  { name: "option-syntax", modules: ["smol-toml"], rooms: ["config", "images"] },
  { name: "command-line", modules: ["commander", "picocolors"], rooms: ["cli"] },
  { name: "yaml", modules: ["yaml"], rooms: ["config", "cli"] },
  // Files are the business of some adapters, of configuration, of the log's own file, and of programs that set things up.
  {
    name: "files",
    modules: ["fs"],
    rooms: ["files", "identity", "checkpoint", "containers", "checks", "fetcher", "images", "networks", "telemetry", "config", "dev", "cli"],
  },
  // Tasks (containers) and what they need (fetcher, images, networks, checks), etcd of a dev cluster (dev), and what node lacks: flock(1) (checkpoint), rm(1) (files).
  {
    name: "processes",
    modules: ["child_process"],
    rooms: ["files", "containers", "fetcher", "images", "networks", "checks", "checkpoint", "api/own-process", "dev"],
  },
  // Sockets beside gRPC: a lock (checkpoint), a probe (wire/channel), free ports (dev), etcd's metrics page (etcd), ZooKeeper,
  // tasks (checks), and pipes of runs (containers), which node reads without a thread only as sockets.
  {
    name: "sockets",
    modules: ["net", "tls", "dgram", "dns"],
    rooms: ["wire/channel", "wire/secure-port", "egress", "identity", "checkpoint", "containers", "checks", "zookeeper", "http", "sdk", "dev"],
  },
  { name: "http", modules: ["http", "https", "http2"], rooms: ["http", "egress", "checks", "sdk", "etcd", "telemetry"] },
  // None needs a thread: a heartbeat from a worker would hide a main loop that stands still (2.9).
  { name: "threads", modules: ["worker_threads", "cluster", "vm"], rooms: [] },
];

/** Rooms that see neither npm, nor node, nor time. */
export const pureRooms: readonly string[] = rooms
  .map(({ path }) => path)
  .filter((path) => path === "base" || path === "model" || path.startsWith("core/"));

/** The room of a file below `src`; the longest match, since `wire/gen` lies in `wire`. */
export function roomOf(file: string): Room | undefined {
  const inside = rooms.filter(({ path }) => file === `src/${path}.ts` || file.startsWith(`src/${path}/`));
  return inside.toSorted((a, b) => b.path.length - a.path.length)[0];
}

interface Rule {
  readonly name: string;
  readonly comment: string;
  readonly severity: "error";
  readonly from: Readonly<Record<string, unknown>>;
  readonly to: Readonly<Record<string, unknown>>;
}

/** The rules in the form of dependency-cruiser. */
export function lintRules(): Rule[] {
  return [...rooms.flatMap(roomRules), ...fences.map(fenceRule), ...generalRules];
}

/** Everything dependency-cruiser has to be told. */
export function lintConfiguration() {
  return {
    forbidden: lintRules(),
    options: {
      // Imports of types count, though they leave no trace in what runs.
      tsPreCompilationDeps: true,
      doNotFollow: { path: ["node_modules", "^src/wire/gen/"] },
      enhancedResolveOptions: { exportsFields: ["exports"], conditionNames: ["node", "import", "default", "types"] },
    },
  };
}

function roomRules({ path, imports, types = [] }: Room): Rule[] {
  const from = inRoom(path);
  const allowed = [path, ...imports, ...types];
  const rules: Rule[] = [
    {
      name: `room ${path}`,
      comment: `src/${path} may import: ${[...imports, ...types.map((room) => `${room} (types)`)].join(", ") || "nothing"}`,
      severity: "error",
      from,
      to: { path: "^src/", ...outside(allowed) },
    },
  ];
  if (types.length > 0) {
    rules.push({
      name: `room ${path}, types only`,
      comment: `src/${path} may import only types of: ${types.join(", ")}`,
      severity: "error",
      from,
      to: { ...insideAny(types), dependencyTypesNot: ["type-only"] },
    });
  }
  return rules;
}

function fenceRule({ name, modules, rooms: allowed }: Fence): Rule {
  const names = `(${modules.join("|")})(/|$)`;
  return {
    name: `only-in ${name}`,
    comment: `${modules.join(", ")}: only in ${allowed.join(", ") || "nowhere"}`,
    severity: "error",
    from: { path: "^src/", ...(allowed.length > 0 ? { pathNot: allowed.map(pattern) } : {}) },
    // A built-in is named bare, a package by where it was found or, if it was not, by its name.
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
    name: "known-rooms",
    comment: "every file of src belongs to a room of scripts/check/layers.ts",
    severity: "error",
    from: { path: "^src/", pathNot: rooms.map(({ path }) => pattern(path)) },
    to: {},
  },
  {
    name: "pure",
    comment: "base, model and core import neither npm nor node",
    severity: "error",
    from: { path: pureRooms.map(pattern) },
    to: { pathNot: "^src/" },
  },
  {
    name: "no-cycles",
    comment: "modules do not wait for each other at run time; types may refer to each other",
    severity: "error",
    from: { path: "^src/" },
    to: { circular: true, viaOnly: { dependencyTypesNot: ["type-only", "dynamic-import"] } },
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
    comment: "src imports only packages that package.json lists as dependencies, or as its users' own",
    severity: "error",
    from: { path: "^src/" },
    to: { dependencyTypes: ["npm-dev", "npm-no-pkg", "npm-unknown"], dependencyTypesNot: ["type-only", "npm-peer"] },
  },
];

/** Folder or file. */
function pattern(room: string): string {
  return `^src/${room}(/|\\.ts$)`;
}

function inRoom(path: string) {
  const nested = rooms.map((room) => room.path).filter((other) => other.startsWith(`${path}/`));
  return { path: pattern(path), ...(nested.length > 0 ? { pathNot: nested.map(pattern) } : {}) };
}

/** A room's pattern covers rooms within it, so those have to be shut out by name: `wire` allowed, `wire/gen` not. */
function outside(allowed: readonly string[]) {
  const shut = rooms.map(({ path }) => path).filter((path) => !allowed.includes(path) && allowed.some((room) => path.startsWith(`${room}/`)));
  const open = allowed.map((room) => {
    const holes = shut.filter((path) => path.startsWith(`${room}/`)).map((path) => `(?!${path}/)`);
    return `^src/${holes.join("")}${room}(/|\\.ts$)`;
  });
  return { pathNot: open };
}

function insideAny(paths: readonly string[]) {
  return { path: paths.map((path) => inRoom(path).path) };
}
