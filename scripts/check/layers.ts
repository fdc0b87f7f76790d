/**
 * The layers of `src` and their allowed imports. `.dependency-cruiser.mjs` and `npm run check` enforce this table, and
 * docs/internals/code-map.md explains it. A layer may import only layers that are listed before it, so the table cannot contain a cycle.
 */

export interface Layer {
  /** A folder or file below `src`, without its extension. A layer inside another layer's folder is separate from it. */
  readonly path: string;
  readonly imports: readonly string[];
  /** Layers from which it may import types only. */
  readonly types?: readonly string[];
}

/** Available to the state machines. They may use the types and enums of `wire/gen`, but no codecs (see tidy.ts). */
const PURE = ["util/base", "wire/gen", "core/model"];
/** The SDK, and helpers that it need not export. */
const FRAMEWORK = ["sdk", "util/base", "util/async", "util/text", "core/model", "core/deadlines"];
/** Available to the shell around a state machine, which reaches the outside only through `core/interfaces`. */
const SHELL = [...PURE, "core/interfaces", "util/async", "wire/protobuf", "wire", "telemetry"];
/** Available to an adapter, which implements an interface and knows no state machine. */
const ADAPTER = [...SHELL, "util/programs", "util/files", "util/net", "util/text"];
const AGENT_ADAPTER = [...ADAPTER, "agent/util"];
const MACHINE = [...PURE, "core/pipeline", "core/deadlines", "core/validation"];

/** The folders of the master's state machine, lowest first. */
const MASTER_FOLDERS = [
  "step",
  "state",
  "outbound",
  "offers",
  "hosts",
  "network",
  "operations",
  "executors",
  "tasks",
  "claims",
  "frameworks",
  "stores",
  "agents",
  "maintenance",
  "upkeep",
  "scheduler",
  "operator",
].map((name) => `core/master/${name}`);
const MASTER_MACHINE = [...MACHINE, "core/authorization", "core/registry", "core/allocator", "core/views"];
const AGENT_ADAPTERS = [
  "checkpoint",
  "sandboxes",
  "containers",
  "fetcher",
  "images",
  "networks",
  "names",
  "health-checks",
  "volumes",
  "space",
  "daemon-ports",
  "services-api",
].map((name) => `agent/${name}`);
/** The features of the services framework, each with the others that it uses. The core imports none of them. */
const SERVICE_FEATURES: Readonly<Record<string, readonly string[]>> = {
  backups: [],
  capacity: [],
  isolation: ["backups"],
  ports: [],
  traces: [],
  routes: ["traces"],
  requests: ["routes"],
  names: [],
  canary: ["routes", "traces"],
  usage: ["routes", "canary"],
  autoscale: ["usage"],
  images: [],
  notifications: ["routes", "capacity"],
};
const featurePath = (name: string): string => `frameworks/services/features/${name}`;
const SERVICES_CORE = [...FRAMEWORK, "util/net", "util/files", "frameworks/common", "frameworks/routing", "frameworks/cron/schedules"];
const SERVICES = ["frameworks/services", ...Object.keys(SERVICE_FEATURES).map(featurePath)];
const SERVERS = ["security", "api", "api/host", "api/grpc", "api/http"];

export const layers: readonly Layer[] = [
  { path: "util/base", imports: [] },
  { path: "util/async", imports: ["util/base"] },
  { path: "util/text", imports: ["util/base"] },
  { path: "util/heap", imports: ["util/async"] },
  { path: "util/programs", imports: ["util/base", "util/async"] },
  { path: "util/files", imports: ["util/base", "util/programs"] },
  { path: "wire/protobuf", imports: [] },
  { path: "wire/gen", imports: ["wire/protobuf"] },

  { path: "core/model", imports: ["util/base", "wire/gen"] },
  { path: "core/interfaces", imports: ["util/base", "core/model"], types: ["wire/gen"] },
  { path: "core/pipeline", imports: ["util/base"] },
  { path: "core/deadlines", imports: ["util/base"] },
  { path: "core/election", imports: ["util/base"], types: ["wire/gen"] },
  { path: "core/allocator", imports: ["util/base", "core/model", "core/deadlines"] },
  { path: "core/authorization", imports: PURE },
  { path: "core/registry", imports: PURE },
  { path: "core/validation", imports: PURE, types: ["core/interfaces"] },
  { path: "core/copies", imports: PURE, types: ["core/interfaces"] },
  { path: "core/views", imports: [...PURE, "core/authorization", "core/registry", "core/copies"] },
  ...MASTER_FOLDERS.map((path, index) => ({ path, imports: [...MASTER_MACHINE, ...MASTER_FOLDERS.slice(0, index)], types: ["core/interfaces"] })),
  { path: "core/master", imports: [...MASTER_MACHINE, ...MASTER_FOLDERS], types: ["core/interfaces"] },
  { path: "core/agent", imports: MACHINE, types: ["core/interfaces"] },

  { path: "util/net", imports: ["util/base", "util/async", "core/model"] },
  { path: "wire", imports: [...PURE, "util/async", "wire/protobuf"] },
  { path: "telemetry", imports: ["util/base", "util/async", "util/net", "wire/protobuf", "wire"] },
  { path: "security", imports: [...ADAPTER, "core/authorization"] },

  // The services name the inputs and outputs of the machines, but none of their handlers.
  { path: "api", imports: [...SHELL, "core/validation", "core/authorization", "core/views"], types: ["core/master/step", "core/agent"] },
  { path: "api/host", imports: ADAPTER },
  { path: "api/transport", imports: ADAPTER },
  { path: "api/grpc", imports: [...ADAPTER, "api", "api/transport"] },
  { path: "api/http", imports: [...ADAPTER, "api", "api/transport", "core/validation"] },

  { path: "master/etcd", imports: ADAPTER },
  { path: "master/zookeeper", imports: ADAPTER },
  {
    path: "master",
    imports: [
      ...SHELL,
      "api",
      "core/pipeline",
      "core/deadlines",
      "core/registry",
      "core/election",
      "core/views",
      "core/master",
      ...MASTER_FOLDERS.slice(0, 3),
    ],
  },
  { path: "master/assembly", imports: [...ADAPTER, ...SERVERS, "util/heap", "master", "master/etcd", "master/zookeeper"] },

  { path: "agent/util", imports: ADAPTER },
  { path: "agent/checkpoint", imports: AGENT_ADAPTER },
  { path: "agent/sandboxes", imports: AGENT_ADAPTER },
  { path: "agent/containers", imports: AGENT_ADAPTER },
  // It runs programs as the task's user, as `containers` does, and records its progress in the run's ledger.
  { path: "agent/fetcher", imports: [...AGENT_ADAPTER, "agent/containers"] },
  // It limits and measures volumes as `containers` does sandboxes, and mounts them into its containers.
  { path: "agent/volumes", imports: [...AGENT_ADAPTER, "agent/containers"] },
  { path: "agent/space", imports: AGENT_ADAPTER },
  { path: "agent/images", imports: [...AGENT_ADAPTER, "agent/space"] },
  { path: "agent/services-api", imports: [...AGENT_ADAPTER, "security"] },
  // Its firewall rules match the user ids of tenants, and it follows the tables and policies of the services framework.
  { path: "agent/networks", imports: [...AGENT_ADAPTER, "agent/containers", "agent/services-api"] },
  // It connects the tables of stable addresses to the networks of containers.
  { path: "agent/names", imports: [...AGENT_ADAPTER, "agent/networks"], types: ["agent/services-api"] },
  { path: "agent/health-checks", imports: AGENT_ADAPTER },
  { path: "agent/daemon-ports", imports: [...AGENT_ADAPTER, "agent/containers", "agent/health-checks"] },
  { path: "agent", imports: [...SHELL, ...MACHINE, "core/agent", "core/copies", "api", "agent/util"] },
  {
    path: "agent/assembly",
    imports: [...ADAPTER, ...SERVERS, "core/agent", "core/authorization", "core/validation", "agent", "agent/util", ...AGENT_ADAPTERS],
  },

  {
    path: "sdk",
    imports: [...PURE, "core/deadlines", "core/validation", "util/async", "util/files", "util/net", "wire/protobuf", "wire", "security"],
    types: ["core/interfaces"],
  },
  // The bundled frameworks reach the cluster only through the SDK's entry point (see layer-rules.ts): what they lack there, users lack too.
  { path: "frameworks/common", imports: FRAMEWORK },
  { path: "frameworks/routing", imports: [...FRAMEWORK, "frameworks/common"] },
  { path: "frameworks/cron/schedules", imports: FRAMEWORK },
  { path: "frameworks/services", imports: [...SERVICES_CORE, "core/copies"] },
  ...Object.entries(SERVICE_FEATURES).map(([name, others]) => ({
    path: featurePath(name),
    imports: [...SERVICES_CORE, "frameworks/services", ...others.map(featurePath)],
  })),
  { path: "frameworks/services/assembly", imports: [...SERVICES_CORE, ...SERVICES] },
  { path: "frameworks/cron", imports: [...FRAMEWORK, "frameworks/common", "frameworks/cron/schedules"] },
  {
    path: "ingress",
    imports: ["util/base", "util/async", "util/programs", "util/files", "util/net", "core/model", "frameworks/routing"],
    types: ["telemetry", "sdk"],
  },
  { path: "cli/config", imports: ["util/base", "util/files", "util/text", "core/model"], types: ["master/etcd", "master", "agent", "telemetry"] },
  {
    path: "cli/dev",
    imports: [
      "util/base",
      "util/async",
      "util/programs",
      "util/files",
      "util/net",
      "core/model",
      "cli/config",
      "sdk",
      "wire",
      "master/etcd",
      "ingress",
    ],
  },
  {
    path: "cli",
    imports: [
      ...[...ADAPTER, ...SERVERS, "core/authorization", "core/election", "core/registry", "core/master/step", "core/agent", "core/validation"],
      "util/heap",
      ...["master", "master/etcd", "master/zookeeper", "master/assembly", "agent", "agent/util", "agent/assembly", ...AGENT_ADAPTERS],
      ...[
        "sdk",
        "frameworks/common",
        "frameworks/routing",
        ...SERVICES,
        "frameworks/services/assembly",
        "frameworks/cron",
        "ingress",
        "cli/config",
        "cli/dev",
      ],
    ],
  },
  // It runs in the browser, and reaches the cluster only over HTTP.
  {
    path: "ui",
    imports: ["util/base", "core/model"],
    types: ["util/async", "wire/gen", "core/authorization", "frameworks/common", ...SERVICES, "frameworks/cron"],
  },
  { path: "testing", imports: ["util/base", "util/programs", "util/files", "security", "sdk", "cli/dev", "cli"], types: ["core/model"] },
];

/** The folders of `frameworks/services/machine`, lowest first. Each may import types from any other, but code only from those before it. */
export const servicesCoreOrder: readonly string[] = [
  "versions",
  "history",
  "secrets",
  "rules",
  "instances",
  "placement",
  "volumes",
  "tasks",
  "rollout",
  "room",
  "every-host",
  "views",
  "changes",
  "converge",
  "commands",
];

/** The imports that still go against that order, by the importing file. Add none. The check names an entry that is no longer needed. */
export const upwardImports: Readonly<Record<string, readonly string[]>> = {
  // Whether an instance stays ended depends on the services that share its volumes.
  "instances/ended.ts": ["volumes/guests/holders.ts"],
  // An instance's start and end concern its volumes and the count of its location, and its events contain its view.
  "instances/instances.ts": [
    "placement/placement.ts",
    "views/instance-view.ts",
    "volumes/copies/sets.ts",
    "volumes/guests/guest-instances.ts",
    "volumes/losses.ts",
    "volumes/volumes.ts",
  ],
  // An index with volumes has reserved ports, which the rule must check too.
  "placement/held-port-rule.ts": ["volumes/peers.ts"],
  // A move launches the instance that replaces the old one.
  "placement/moves.ts": ["tasks/launches.ts"],
  // The list of all rules includes those for shared volumes.
  "placement/rules.ts": ["volumes/guests/guest-rules.ts"],
  // An agent's report about an image changes the stored version.
  "tasks/images.ts": ["changes/catalog.ts", "changes/image-digests.ts"],
  // Copies, and instances that wait for their volumes, request offers as other tasks do.
  "volumes/copies/copy-launches.ts": ["tasks/task-requests.ts"],
  "volumes/volume-waits.ts": ["tasks/launches.ts"],
};

/** The same for the folders of `volumes`. */
export const volumesOrder: readonly string[] = ["copies", "inventory", "guests"];

export const upwardImportsOfVolumes: Readonly<Record<string, readonly string[]>> = {
  // The state of the copies contains that of the inventory.
  "copies/copy-state.ts": ["inventory/inventory-state.ts"],
  // A refused launch can show that a record is outdated, which begins an inventory.
  "copies/writers.ts": ["inventory/inventory.ts"],
  // Guests move with their holder, so its copy needs room and images for them.
  "copies/copy-images.ts": ["guests/holders.ts"],
  "copies/copy-placement.ts": ["guests/guest-rules.ts"],
  "copies/drains.ts": ["guests/holders.ts"],
};

export interface Monopoly {
  readonly code: RegExp;
  /** The only file of the services framework that may contain it. */
  readonly file: string;
}

/** Every DESTROY of the services framework passes one table: only that retires a record, and only a retired record gets the operation. */
export const destructionMonopolies: readonly Monopoly[] = [
  { code: /\bisRetired:|\.isRetired = /, file: "machine/volumes/destruction.ts" },
  { code: /[dD]estroyVolume|\.DESTROY\b|\bdestroy: \{/, file: "machine/volumes/volume-resources.ts" },
];

/** The agent's loop reaches its features only through the interface in agent/feature.ts. agent/parts.ts connects the two sides. */
export const agentShell = {
  loop: ["agent/agent", "agent/durability", "agent/feature", "agent/links", "agent/outputs"],
  features: [
    "agent/copies",
    "agent/health",
    "agent/volume-changes",
    "agent/runs/volumes-feature",
    "agent/runs/launch-volumes",
    "agent/runs/standby-images",
  ],
} as const;

export interface ModuleRestriction {
  readonly name: string;
  /** Packages, including their subpaths, or built-in modules. */
  readonly modules: readonly string[];
  /** The folders and files that may import them, including subfolders. */
  readonly paths: readonly string[];
}

export const restrictions: readonly ModuleRestriction[] = [
  { name: "etcd-client", modules: ["etcd3", "cockatiel"], paths: ["master/etcd"] },
  // The calls of etcd3 take deadlines, interceptors and status codes of grpc-js.
  {
    name: "grpc",
    modules: ["@grpc/grpc-js"],
    paths: [
      "api/grpc",
      "sdk",
      "master/etcd",
      "agent/images",
      "security",
      "telemetry/grpc-transport",
      "wire/channel",
      "wire/call-timeout",
      "wire/grpc-internals",
      "wire/gen",
    ],
  },
  { name: "certificates", modules: ["@peculiar/x509", "reflect-metadata", "jose"], paths: ["security"] },
  // The SDK uses only OpenTelemetry's API, as user programs do.
  { name: "telemetry-sdk", modules: ["@opentelemetry", "pino"], paths: ["telemetry", "sdk/tracing"] },
  // containerd's hosts.toml has the same syntax as our configuration files.
  { name: "option-syntax", modules: ["smol-toml"], paths: ["cli/config", "agent/images"] },
  { name: "acme", modules: ["acme-client"], paths: ["frameworks/services/features/routes/acme/order-worker"] },
  { name: "mail", modules: ["nodemailer"], paths: ["frameworks/services/features/notifications/channels/send-mail"] },
  { name: "device-flow", modules: ["openid-client"], paths: ["cli/security/device-flow"] },
  { name: "password-hashes", modules: ["bcryptjs", "apache-md5"], paths: ["ingress/passwords/hash-worker"] },
  { name: "protobuf", modules: ["@bufbuild/protobuf"], paths: ["wire/protobuf"] },
  { name: "encodings", modules: ["@exodus/bytes"], paths: ["util/text"] },
  { name: "command-line", modules: ["commander"], paths: ["cli"] },
  { name: "browser", modules: ["preact", "preact-iso", "@preact", "uplot", "@xterm"], paths: ["ui"] },
  { name: "documents", modules: ["yaml", "jsonc-parser"], paths: ["cli", "frameworks/common/documents"] },
  {
    name: "files",
    modules: ["fs"],
    paths: [
      ...AGENT_ADAPTERS,
      "agent/util",
      "agent/assembly",
      "util/files",
      "util/programs/program-updates",
      "security",
      "telemetry",
      "api/host",
      "api/transport",
      "api/http/dead-peers",
      "sdk/discovery/remembered-masters",
      "frameworks/services/features/images",
      "frameworks/services/features/usage/history-file",
      "ingress",
      "cli",
      "testing",
    ],
  },
  // Use `runProgram`. The other files on this list start long-lived processes, and may import only `spawn` (see .oxlintrc.json).
  {
    name: "processes",
    modules: ["child_process"],
    paths: [
      "util/programs/run-program",
      // `nft monitor` and `ip monitor` run for as long as the agent.
      "agent/networks/change-monitor",
      // Processes that must outlive their parent, or act while it is stopped.
      "agent/containers/monitor/spawn-monitor",
      "agent/containers/monitor/kill-enforcer",
      "agent/containers/io/attended-run",
      "agent/containers/io/log-copier",
      "agent/containers/systemd",
      "agent/images/containerd-host",
      "agent/names/unbound-process",
      "agent/networks/isolation/watcher",
      "ingress/haproxy/process",
      "api/host/own-process",
      "cli/drill/shell-command",
      "cli/host/shell-supervisor",
      "cli/open-browser",
      // Processes that their parent controls, or streams data from, while they run.
      "agent/containers/monitor/spawner",
      "agent/containers/inner-processes",
      "agent/util/host-paths",
      "agent/containers/channels/helper-process",
      "agent/containers/disk/disk-use",
      "agent/volumes/btrfs",
      "agent/fetcher/user-shell",
      "agent/health-checks/namespace-connector",
      "api/host/drill-process",
      "cli/dev/local-process",
      "cli/dev/log-rotator",
    ],
  },
  // `checkpoint` locks by a socket, and `containers` reads the pipes of runs as sockets, which needs no thread.
  {
    name: "sockets",
    modules: ["net", "tls", "dgram", "dns"],
    paths: [
      "wire/channel",
      "wire/connect-timeouts",
      "wire/grpc-internals",
      "telemetry/grpc-transport",
      "master/etcd/endpoint",
      "util/net",
      "security",
      "api/transport",
      "api/http",
      "api/host/tcp-host-prober",
      "api/host/tcp-link-prober",
      "master/assembly/link-probes",
      "agent/checkpoint",
      "agent/containers",
      "agent/names",
      "agent/health-checks",
      "agent/networks/cluster/paths",
      "agent/networks/isolation/tenant-sockets",
      "api/grpc/outside-containers",
      "master/zookeeper",
      "frameworks/services/features/names/dns",
      "ingress",
      "sdk",
      "cli/dev",
      "cli/drill/request-targets",
      "cli/services/forward",
    ],
  },
  {
    name: "http",
    modules: ["http", "https", "http2"],
    paths: [
      "api/http",
      "master/assembly/link-probes",
      "util/net",
      "agent/health-checks",
      "agent/services-api",
      "security/api-connection",
      "security/api-instances",
      "security/kept-connections",
      "sdk",
      "master/etcd",
      "telemetry",
      "frameworks/services/features/routes/acme",
    ],
  },
  // A heartbeat from a worker thread would hide a stalled main loop (2.9). ACME orders send none.
  { name: "threads", modules: ["worker_threads", "cluster", "vm"], paths: ["frameworks/services/features/routes/acme", "ingress/passwords"] },
];

/** These use no npm package, no Node module and no clock. */
export const pureLayers: readonly string[] = layers
  .map(({ path }) => path)
  .filter((path) => path === "util/base" || (path.startsWith("core/") && path !== "core/interfaces"));

/** Returns the innermost layer that contains a file. */
export function layerOf(file: string): Layer | undefined {
  const containing = layers.filter(({ path }) => file === `src/${path}.ts` || file.startsWith(`src/${path}/`));
  return containing.toSorted((a, b) => b.path.length - a.path.length)[0];
}
