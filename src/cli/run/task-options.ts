/** The options of `mesarch run` for ports, secrets, a health check and a CPU limit, and the task that they describe. */
import { parseCores } from "../../util/base/units.ts";
import { textOfSecret } from "../../core/model/access/secrets.ts";
import { commandTask, type CommandTaskOptions } from "../../sdk/tasks/tasks.ts";
import { DIAGNOSE_LABEL } from "../../core/model/labels.ts";
import { portsError, PUBLIC_PORTS_LABEL } from "../../core/model/network/public-ports.ts";
import type { HealthCheckOptions } from "../../sdk/tasks/health.ts";
import {
  type Environment_Variable,
  Environment_Variable_Type,
  Secret_Type,
  type TaskInfo,
  DiscoveryInfo_Visibility,
  Value_Type,
} from "../../wire/gen/mesos/v1/mesos.ts";
import { decimal, duration, integer, onOff, text, type Values } from "../config/declare.ts";
import { UsageError } from "../config/usage-error.ts";
import { readInput } from "../input-file.ts";
import type { Io } from "../io.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { addAccess, type NetworkAccess } from "./network-access.ts";

export const HEALTH_GROUP = "Health check";
const group = HEALTH_GROUP;

export const cpuLimitOption = {
  cpuLimit: decimal({
    doc: "Hard limit in CPU cores, at least --cpus; default: none, so the task may use idle cores",
    min: 0.01,
    parse: parseCores,
    group: "Task",
  }),
};

export const healthOptions = {
  healthHttp: text({
    doc: "Path at which an HTTP request must get a status from 200 to 399",
    placeholder: "/path",
    check: (path) => (path.startsWith("/") ? undefined : `"${path}" must begin with /`),
    group,
  }),
  healthTcp: onOff({ doc: "A TCP connection must succeed", default: false, group }),
  healthPort: integer({ doc: "Port to check; default: the first of --publish, or else of --port", min: 1, max: 65_535, group }),
  healthInterval: duration({ doc: "Time between checks", default: "5s", min: 100, group }),
  healthTimeout: duration({ doc: "A check fails after this time", default: "5s", min: 100, group }),
  healthGrace: duration({ doc: "Failures do not count for this long, unless the task has been healthy", default: "30s", group }),
  healthFailures: integer({ doc: "The task is killed after this many failures in a row; 0: never", default: 3, min: 0, group }),
};

/** The command is not a declared option, because it may contain variables and quotation marks. */
type HealthConfig = Values<typeof healthOptions> & { readonly healthCmd?: string | undefined };

/** A host port of the task. */
export interface PortRequest {
  /** 0 is any offered port. */
  readonly port: number;
  /** The variable that receives the number. */
  readonly variable?: string;
  /** For a published port: `CONTAINER` or `CONTAINER/udp`. */
  readonly target?: string;
}

export interface TaskExtras {
  readonly ports?: readonly PortRequest[];
  /** The ports accept every source, also while access is restricted. */
  readonly isPublic?: boolean;
  /** Fixed ports on the host's network that accept every source. They are not allocated. */
  readonly publicPorts?: readonly string[];
  readonly secrets?: readonly Environment_Variable[];
  readonly cpuLimit?: number | undefined;
  readonly health?: HealthConfig;
  readonly isDetached?: boolean;
  readonly access?: NetworkAccess | undefined;
}

const VARIABLE = /^[A-Za-z_]\w*$/;
/** The kernel limits one variable to 128 KiB. */
const MAX_SECRET_BYTES = 64 * 1024;

/** Published ports come first. Throws if an argument is malformed. */
export function parsePorts(named: readonly string[], published: readonly string[]): PortRequest[] {
  const requests = [
    ...published.map((given): PortRequest => {
      const [, host = "0", target] = /^(?:(\d{1,5}):)?(\d{1,5}(?:\/(?:tcp|udp))?)$/.exec(given) ?? [];
      if (target !== undefined) return { port: Number(host), target };
      throw new MesarchError("invalid", `--publish ${given} must have the form [HOST:]CONTAINER[/udp]`);
    }),
    ...named.map((given): PortRequest => {
      const [variable = "", number = "0", ...rest] = /^(\d+|auto)$/.test(given) ? ["PORT", given] : given.split("=");
      const port = number === "auto" ? 0 : /^\d+$/.test(number) ? Number(number) : NaN;
      if (VARIABLE.test(variable) && port <= 65_535 && rest.length === 0) return { port, variable };
      throw new UsageError(`--port ${given} must be auto, a port number, NAME or NAME=number`);
    }),
  ];
  const repeated = requests.find(({ variable }, i) => variable !== undefined && requests.findIndex((other) => other.variable === variable) < i);
  if (repeated !== undefined) throw new UsageError(`--port sets ${repeated.variable} twice: give each port its own name, as in --port ADMIN_PORT`);
  return requests;
}

/** Reads `NAME` from the environment, and `NAME=@FILE` from a file. No message quotes the argument, which may be a secret by mistake. */
export async function readSecrets(given: readonly string[], io: Io): Promise<Environment_Variable[]> {
  const variables: Environment_Variable[] = [];
  for (const [index, argument] of given.entries()) {
    const [, name, file] = /^([A-Za-z_]\w*)(?:=@(.+))?$/s.exec(argument) ?? [];
    const which = given.length === 1 ? "--secret" : `--secret number ${index + 1}`;
    if (name === undefined) {
      throw new UsageError(`${which} must be NAME or NAME=@FILE: a value on the command line is visible to other users`, {
        remedy: "Export the variable NAME, or use NAME=@- for standard input.",
      });
    }
    const read = file === undefined ? undefined : (await readInput(file, io, MAX_SECRET_BYTES)).toString("latin1").replace(/\r?\n$/, "");
    const data = read === undefined ? Buffer.from(io.env[name] ?? "") : Buffer.from(read, "latin1");
    if (data.length === 0) throw new UsageError(`${which}: ${file === undefined ? "the variable is not set, or empty" : "the file is empty"}`);
    const secret = { type: Secret_Type.VALUE, value: { data } };
    const value = textOfSecret(secret);
    if (value === undefined)
      throw new UsageError(`${which}: a variable can hold only UTF-8 text without NUL; convert the file, or encode it in base64`);
    variables.push({
      name,
      type: Environment_Variable_Type.SECRET,
      secret: { ...secret, value: { data: Buffer.from(value.replace(/^\ufeff/, "")) } },
    });
  }
  return variables;
}

/** Throws `UsageError` for options that contradict each other. */
export function checkExtras(
  { cpus = 0, env = {}, container }: CommandTaskOptions,
  { ports = [], secrets = [], cpuLimit, health, isPublic, publicPorts = [] }: TaskExtras,
): void {
  const error = portsError(publicPorts);
  if (error !== undefined) throw new UsageError(`--public-port: ${error}`);
  if (publicPorts.length > 0 && ((container?.network ?? "host") !== "host" || ports.some(({ target }) => target !== undefined))) {
    throw new UsageError("--public-port needs the host's network; in another network, use --publish with --public");
  }
  if (isPublic === true && ports.length === 0) throw new UsageError("--public needs a port: add --port or --publish, or use --public-port");
  if (cpuLimit !== undefined && cpuLimit < cpus) throw new UsageError(`--cpu-limit ${cpuLimit} is less than --cpus ${cpus}: lower --cpus, too`);
  const names = [...Object.keys(env), ...ports.flatMap(({ variable }) => variable ?? []), ...secrets.map(({ name }) => name)];
  const repeated = names.find((name, i) => names.indexOf(name) < i);
  if (repeated !== undefined) throw new UsageError(`the variable ${repeated} is set more than once by --env, --port and --secret`);
  if (health === undefined) return;
  const { healthCmd, healthHttp, healthTcp, healthPort } = health;
  const kinds = [healthCmd !== undefined, healthHttp !== undefined, healthTcp].filter(Boolean).length;
  if (healthCmd?.trim() === "") throw new UsageError("--health-cmd is empty (was a variable not set?)");
  if (kinds > 1) throw new UsageError("use only one of --health-cmd, --health-http and --health-tcp");
  const isTuned = Object.entries(healthOptions).some(([key, option]) => health[key as keyof HealthConfig] !== option.default);
  if (kinds === 0 && isTuned) throw new UsageError("a health check needs --health-cmd, --health-http or --health-tcp");
  if (kinds === 1 && healthCmd === undefined && healthPort === undefined && ports.length === 0) {
    throw new UsageError("the health check has no port: add --port auto, or --health-port");
  }
}

/** `numbers` are the host ports, in the order of `extras.ports`. For a sample of the task, one that is not chosen yet is 0. */
export function buildTask(
  options: CommandTaskOptions,
  { ports = [], secrets = [], cpuLimit, health, isDetached = false, isPublic = false, publicPorts = [], access }: TaskExtras,
  numbers: readonly number[],
): TaskInfo {
  const chosen = ports.map((request, i) => ({ ...request, port: numbers[i] || 1 }));
  const mappings = chosen.flatMap(({ port, target }) => (target === undefined ? [] : [`${port}:${target}`]));
  const named = chosen.filter(({ variable }) => variable !== undefined);
  const [first] = chosen;
  const healthCheck = health && healthCheckOf(health, first?.target === undefined ? first?.port : Number.parseInt(first.target, 10));
  const task = commandTask({
    ...options,
    env: { ...options.env, ...Object.fromEntries(named.map(({ variable, port }) => [variable, String(port)])) },
    ...(mappings.length > 0 && { container: { ...options.container, ports: mappings } }),
    ...(healthCheck && { healthCheck }),
  });
  task.command!.environment!.variables.push(...secrets);
  // The updates of a detached task are not acknowledged, so a diagnosis would hold back the first health result (7.1).
  if (healthCheck !== undefined && !isDetached) task.labels = { labels: [...(task.labels?.labels ?? []), { key: DIAGNOSE_LABEL, value: "true" }] };
  if (access !== undefined) addAccess(task, access);
  if (publicPorts.length > 0) task.labels = { labels: [...(task.labels?.labels ?? []), { key: PUBLIC_PORTS_LABEL, value: publicPorts.join(",") }] };
  if (isPublic) task.discovery = { visibility: DiscoveryInfo_Visibility.EXTERNAL };
  if (cpuLimit !== undefined) task.limits = { cpus: { value: cpuLimit } };
  const range = [...new Set(numbers)].filter((port) => port > 0).map((port) => ({ begin: BigInt(port), end: BigInt(port) }));
  const others = task.resources.filter(({ name }) => name !== "ports");
  task.resources = range.length === 0 ? others : [...others, { name: "ports", type: Value_Type.RANGES, ranges: { range }, reservations: [] }];
  return task;
}

function healthCheckOf(config: HealthConfig, firstPort: number | undefined): HealthCheckOptions | undefined {
  const { healthCmd: command, healthHttp: path, healthTcp, healthPort: port = firstPort } = config;
  if (command === undefined && path === undefined && !healthTcp) return undefined;
  return {
    ...(command === undefined ? { port: port!, ...(path !== undefined && { path }) } : { command }),
    delayMs: 0,
    intervalMs: config.healthInterval,
    timeoutMs: config.healthTimeout,
    graceMs: config.healthGrace,
    failures: config.healthFailures || Infinity,
  };
}
