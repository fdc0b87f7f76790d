/** `mesarch run`: a command on the cluster, as if it ran here. */
import { type Command, Option } from "commander";
import { cleanText } from "../../util/base/clean-text.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { printable } from "../../util/base/printable.ts";
import { checkClient, connectionOptions } from "../config/client-options.ts";
import { decimal, duration, integer, isBlank, onOff, text, type Values } from "../config/declare.ts";
import { parseCores, parseMebibytes } from "../../util/base/units.ts";
import { priorityOptions } from "../config/priority-options.ts";
import { UsageError } from "../config/usage-error.ts";
import { parseConstraint } from "../run/constraints.ts";
import { CLUSTER_NETWORK } from "../../core/model/network/cluster-network.ts";
import { DETACHED_LABEL } from "../../core/model/labels.ts";
import { readSnapshot } from "../../frameworks/common/waiting/snapshot.ts";
import type { ContainerOptions } from "../../sdk/tasks/container.ts";
import { ApiClient, connectScheduler, OperatorClient, type SchedulerSession } from "../../sdk/index.ts";
import { traceOfEnvironment } from "../../sdk/tracing.ts";
import { renewed } from "../client.ts";
import type { Define } from "../commands.ts";
import { Exit, EXIT_INTERRUPTED, EXIT_TERMINATED } from "../exit-codes.ts";
import { type Io, writeOn } from "../io.ts";
import { mastersCache } from "../user-cache.ts";
import { frameworkCredentials, tenantUserOf } from "../security/framework-identity.ts";
import { userIdentity } from "../security/user-identity.ts";
import { addOptions, compileOptions, repeatable } from "../options.ts";
import { Job } from "../run/job.ts";
import { joinsGroups, type NetworkFlags, requestAccess } from "../run/network-access.ts";
import { PrefixedOutput } from "../run/output.ts";
import { agentsWithVolumes, parseRunVolumes } from "../run/volumes.ts";
import { watchPlaces } from "../run/waiting.ts";
import { buildTask, checkExtras, cpuLimitOption, HEALTH_GROUP, healthOptions, parsePorts, readSecrets, type TaskExtras } from "../run/task-options.ts";

const task = "Task";

const runOptions = {
  ...connectionOptions,
  name: text({ doc: "Name of the task and of its framework", default: "run", group: task }),
  cpus: decimal({ doc: "CPU cores", default: 0.1, min: 0, parse: parseCores, group: task }),
  ...cpuLimitOption,
  mem: decimal({ doc: "Memory in MiB, or with a unit, for example 1GiB", default: 32, min: 0, parse: parseMebibytes, group: task }),
  disk: decimal({ doc: "Disk space in MiB, or with a unit, for example 1GiB", default: 0, min: 0, parse: parseMebibytes, group: task }),
  gpus: integer({ doc: "Number of GPUs", default: 0, min: 0, group: task }),
  role: text({ doc: "Role whose offers are used", default: "*", group: task }),
  user: text({ doc: "User that runs the task; default: the one that --separate-users assigns to you, otherwise the current one", group: task }),
  instances: integer({ doc: "Number of tasks to run", default: 1, min: 1, max: 10_000, group: task }),
  wait: duration({ doc: "Maximum time to wait for resources before the command gives up with exit code 124; default: no limit", min: 1, group: task }),
  ...priorityOptions,
  repeatPreempted: onOff({ doc: "Run the command again if its task is preempted", default: false, group: task }),
  ...healthOptions,
};

type RunConfig = Values<typeof runOptions>;

/** Only the connection comes from the environment: MESARCH_NAME and MESARCH_USER belong to daemons. */
const sources = { env: Object.keys(connectionOptions) };

/** Tasks of an attached run end with their framework this long after the command was lost. */
const ATTACHED_FAILOVER_SECONDS = 60;
const DETACHED_FAILOVER_SECONDS = 10 * 365 * 24 * 3600;
/** How long the tasks have to end after the first Ctrl-C, and then the cluster to take the order that ends the framework. */
const ENDING_MS = 10_000;
const LEAVING_MS = 2_000;
/** The same at the command's own end, which may meet a failover. */
const CLOSING_MS = 10_000;
/** Without these, shared volumes and volumes on refined reservations are not offered. */
const VOLUME_CAPABILITIES = ["SHARED_RESOURCES", "RESERVATION_REFINEMENT"] as const;

export const define: Define = (command, io) => {
  addOptions(command.argument("[command...]", "a program and its arguments; a single word is run as a command line by /bin/sh; optional with --image"), runOptions, sources)
    .option("--env <NAME=value>", "set an environment variable of the task; may be repeated", repeatable)
    .option("--secret <NAME[=@FILE]>", "set a secret variable of the task from your own variable NAME, or from a file (@- is standard input); may be repeated", repeatable)
    .option("--port <auto|NAME[=number]>", "reserve a host port, by default any free one, and set PORT or NAME to it; may be repeated", repeatable)
    .addOption(new Option("--health-cmd <command>", "Command line that must exit with 0").helpGroup(`${HEALTH_GROUP}:`))
    .option("--uri <URI>", "fetch this URI into the task's working directory before it starts, extracting archives; may be repeated", repeatable)
    .option("--image <reference>", "run the task in this container image, for example nginx:1.27 or registry:5000/app")
    .option("--pull", "check with the registry whether the tag of --image has changed, instead of using the agent's cached image")
    .option("--volume <SOURCE:TARGET[:ro]>", "mount a host file or directory into the task; a relative SOURCE is resolved in the task's working directory; may be repeated", repeatable)
    .option("--persistent-volume <ID[:PATH][:ro]>", "use a volume of --role, and run on its agent; PATH is relative to the working directory, or absolute in a container; may be repeated", repeatable)
    .option("--publish <[HOST:]CONTAINER[/udp]>", "publish a container port on a host port, by default any free one; may be repeated", repeatable)
    .option("--public", "let every source reach the ports of --port and --publish, also if the cluster restricts access to its own hosts")
    .option("--public-port <PORT[/udp]>", "let every source reach this fixed port or range of the task on the host's network, without reserving it; may be repeated", repeatable)
    .option("--network <name>", "connect the task to this network, with its own IP address; default: the host's network, or bridge with --publish")
    .option("--service-group <group>", "join this project of yours: resolve and reach its services by their short names; default to --network cluster")
    .option("--network-group <name>", "join only this group of an isolated network, and default to --network cluster; may be repeated", repeatable)
    .option("--constraint <field:OP:value>", "run only on agents with this attribute, for example rack:EQUALS:r1; operators: EQUALS, LIKE, UNLIKE, IS; may be repeated", repeatable)
    .option("-t, --tty", "allocate a terminal for the task; connect to it with mesarch task attach")
    .option("-d, --detach", "print the ids and exit while the tasks keep running; their framework is removed a minute or two after they have ended")
    .option("-q, --quiet", "do not print progress to standard error")
    .passThroughOptions()
    .addHelpText(
      "after",
      `
Ctrl-C kills the tasks and waits up to ${ENDING_MS / 1_000} s for them to end; a second Ctrl-C exits immediately. If no master answers, the
cluster kills them ${ATTACHED_FAILOVER_SECONDS} s after it has a leader again. The exit code is the task's; with several tasks, the highest.

  mesarch run -- echo hello
  mesarch run --cpus 1 --mem 256 --instances 3 --name worker -- ./worker --queue q1
  mesarch run 'echo start; sleep 60; echo end'
  mesarch run -d --port auto --health-http / --secret API_KEY 'exec ./server --port $PORT'`,
    )
    .action((words: string[], flags: RunFlags) => run(command, words, flags, io));
};

interface RunFlags extends NetworkFlags {
  readonly env?: string[];
  readonly secret?: string[];
  readonly port?: string[];
  readonly public?: boolean;
  readonly publicPort?: string[];
  readonly healthCmd?: string;
  readonly uri?: string[];
  readonly image?: string;
  readonly pull?: boolean;
  readonly volume?: string[];
  readonly persistentVolume?: string[];
  readonly publish?: string[];
  readonly network?: string;
  readonly constraint?: string[];
  readonly tty?: boolean;
  readonly detach?: boolean;
  readonly quiet?: boolean;
}

async function run(command: Command, words: string[], flags: RunFlags, io: Io): Promise<void> {
  const { values: config } = await compileOptions(command, runOptions, io, checkClient, sources);
  const constraints = (flags.constraint ?? []).map((constraint) => {
    const parsed = parseConstraint(cleanText(constraint));
    if (!parsed.ok) throw new UsageError(`--constraint ${constraint}: ${parsed.error}`);
    return parsed.value;
  });
  if (isBlank(words) && (words.length > 0 || flags.image === undefined)) throw new UsageError("the command is empty (was a variable not set?)");
  const env = environment(flags.env);
  const volumes = parseRunVolumes(flags.persistentVolume ?? [], config.role);
  const { name, cpus, mem, disk, gpus, cpuLimit, priority, revocableCpus, repeatPreempted } = config;
  if (revocableCpus && priority !== "batch") throw new UsageError("--revocable-cpus needs --priority batch");
  if (repeatPreempted && flags.detach === true) {
    throw new UsageError("--repeat-preempted cannot be combined with --detach", { remedy: "Use a job with retries: mesarch cron add." });
  }
  const revocable = revocableCpus ? (["cpus"] as const) : [];
  const taskOptions = { name, cpus, mem, disk, gpus, priority, revocable, ...(words.length > 0 && { command: words.length === 1 ? words[0]! : words }), env, container: containerOptions(flags, volumes.mounts), uris: flags.uri ?? [], tty: flags.tty ?? false };
  const ports = parsePorts(flags.port ?? [], flags.publish ?? []);
  const extras: TaskExtras = { ports, secrets: await readSecrets(flags.secret ?? [], io), cpuLimit, health: { ...config, healthCmd: flags.healthCmd }, isDetached: flags.detach === true, isPublic: flags.public === true, publicPorts: flags.publicPort ?? [] };
  checkExtras(taskOptions, extras);
  // Rejects malformed options before a framework is created.
  buildTask(taskOptions, extras, ports.map(({ port }) => port));
  const tell = (line: string): void => void io.stderr.write(`${line}\n`);
  const note = (line: string): void => void (flags.quiet !== true && tell(line));
  const masters = { masters: config.masters, mastersFile: mastersCache(io.env), identity: userIdentity(config.identity, io.env), trace: traceOfEnvironment(io.env) };
  using operator = new OperatorClient({ ...masters, timeoutMs: config.timeout });
  const services = new ApiClient({ name: "services", operator, identity: masters.identity, timeoutMs: config.timeout });
  const access = joinsGroups(flags) ? await requestAccess(services, flags) : undefined;
  if (access?.warning !== undefined) tell(`warning: no short name resolves, because ${printable(access.warning)}`);
  if (access?.groupsWarning !== undefined) tell(`warning: ${printable(access.groupsWarning)}. Choose its groups with --network-group.`);
  // Only a certificate for all roles may raise a task above the priority of its role.
  const certifiedRole = priority === undefined || priority === "batch" ? config.role : "%";
  const credentials = await frameworkCredentials(operator, { ...masters, role: certifiedRole, user: config.user });
  const user = config.user ?? (await tenantUserOf(operator, masters.identity));
  const session = await connectScheduler({
    ...masters,
    credentials,
    connectTimeoutMs: config.timeout,
    onNoLeader: (said) => note(`waiting for a leader: ${said}`),
    framework: {
      name: config.name,
      roles: [config.role],
      failoverTimeoutSeconds: flags.detach === true ? DETACHED_FAILOVER_SECONDS : ATTACHED_FAILOVER_SECONDS,
      ...(flags.detach === true && { labels: { [DETACHED_LABEL]: "run" } }),
      capabilities: [
        ...(revocableCpus ? (["REVOCABLE_RESOURCES"] as const) : []),
        ...(config.gpus > 0 ? (["GPU_RESOURCES"] as const) : []),
        ...(volumes.uses.length > 0 ? VOLUME_CAPABILITIES : []),
      ],
      ...(user !== undefined && { user }),
    },
  });
  const over = new AbortController();
  const job = new Job(session, {
    instances: config.instances,
    task: taskOptions,
    extras: { ...extras, access },
    repeatPreempted,
    constraints,
    volumes: volumes.uses,
    waitMs: config.wait,
    note,
    tell,
    onOutput: async (taskId, label) => {
      if (flags.detach !== true) await copyOutput(operator, taskId, config.instances > 1 ? `${label} | ` : "", io, tell, over.signal);
    },
  });
  void watchPlaces({
    next: () => job.waiting,
    cluster: async () => agentsWithVolumes(await readSnapshot(operator, over.signal), volumes.uses, config.role),
    role: config.role,
    ports: ports.map(({ port }) => port),
    constraints,
    waitMs: config.wait,
    note,
    signal: over.signal,
  }).catch((error: unknown) => over.signal.aborted || job.giveUp(error));
  try {
    if (flags.detach === true) await detach(session, job, config, io, note);
    else await attach(session, job, io, note);
  } finally {
    over.abort();
    await renewed(operator);
  }
}

function containerOptions(flags: RunFlags, mounts: readonly string[]): ContainerOptions | undefined {
  const { image, pull: forcePull, volume } = flags;
  const network = joinsGroups(flags) ? (flags.network ?? CLUSTER_NETWORK) : flags.network;
  if (forcePull === true && image === undefined) throw new UsageError("--pull requires --image");
  const volumes = mounts.length === 0 ? volume : [...(volume ?? []), ...mounts];
  const options = { image, forcePull, volumes, network };
  return Object.values(options).every((value) => value === undefined) ? undefined : options;
}

/** Stays until every instance has ended. */
async function attach(session: SchedulerSession, job: Job, io: Io, note: (line: string) => void): Promise<void> {
  let interrupted: number | undefined;
  let late: NodeJS.Timeout | undefined;
  const leave = (timeoutMs = CLOSING_MS): Promise<void> => tearDown(session, timeoutMs);
  const release = io.onStop((signal) => {
    if (interrupted !== undefined) return void leave(LEAVING_MS);
    interrupted = signal === "SIGINT" ? EXIT_INTERRUPTED : EXIT_TERMINATED;
    note("killing the tasks; press Ctrl-C again to exit immediately");
    job.kill();
    if (job.finished) return void leave(LEAVING_MS);
    late = setTimeout(() => {
      note(`the tasks have not ended within ${ENDING_MS / 1_000} s; the cluster will kill them`);
      void leave(LEAVING_MS);
    }, ENDING_MS);
  });
  job.onEnd = () => (job.finished || job.failure !== undefined) && void leave();
  try {
    await job.run();
  } finally {
    release();
    clearTimeout(late);
    await leave();
  }
  if (interrupted === undefined && job.failure !== undefined) throw job.failure;
  const code = interrupted ?? job.exitCode;
  if (code !== 0) throw new Exit(code);
}

/** Where no master takes the order, the framework ends when its time without us is up. */
async function tearDown(session: SchedulerSession, timeoutMs: number): Promise<void> {
  await session.teardown({ timeoutMs }).catch(() => session.close({ timeoutMs: 0 }));
}

/** Stays until every instance has shown itself, then leaves them to the cluster. */
async function detach(session: SchedulerSession, job: Job, config: RunConfig, io: Io, note: (line: string) => void): Promise<void> {
  const release = io.onStop(() => void session.close({ timeoutMs: 0 }));
  job.onEnd = () => job.failure !== undefined && void tearDown(session, CLOSING_MS);
  try {
    await job.run(() => job.placed);
  } catch (error) {
    throw job.failure ?? error;
  } finally {
    release();
    await session.close();
  }
  if (job.failure !== undefined) throw job.failure;
  if (!job.placed) {
    throw new MesarchError("cancelled", `cancelled before ${config.name} was running`, {
      remedy: `To remove what was started: mesarch framework teardown ${session.frameworkId} --yes`,
    });
  }
  io.stdout.write(`framework ${session.frameworkId}\n${job.taskIds.map((id) => `task ${id}\n`).join("")}`);
  note(`list:     mesarch task list --framework ${session.frameworkId}\noutput:   mesarch task logs --follow ${job.taskIds[0]}`);
  note(`kill one: mesarch task kill ${job.taskIds[0]}\nkill all: mesarch framework teardown ${session.frameworkId} --yes`);
}

async function copyOutput(operator: OperatorClient, taskId: string, prefix: string, io: Io, tell: (line: string) => void, signal: AbortSignal): Promise<void> {
  const copy = async (stream: "stdout" | "stderr"): Promise<void> => {
    const sink = io[stream];
    const lines = prefix === "" ? undefined : new PrefixedOutput(sink, prefix);
    for await (const { data, rotated } of operator.logs(taskId, { stream, follow: true, signal })) {
      if (rotated) tell(`${taskId}: ${stream} was rotated; some output may be missing`);
      await writeOn(lines ?? sink, data, signal);
      // What is left of it may be much.
      if (sink.isGone === true) return;
    }
    lines?.end();
  };
  const failed = (error: unknown): void => void (signal.aborted || tell(`${taskId}: cannot read its output: ${(error as Error).message}`));
  await Promise.all([copy("stdout").catch(failed), copy("stderr").catch(failed)]);
}

function environment(pairs: readonly string[] = []): Record<string, string> {
  return Object.fromEntries(
    pairs.map((pair) => {
      const [, name, value] = /^([^=]+)=(.*)$/s.exec(pair) ?? [];
      if (name === undefined) throw new UsageError("--env must have the form NAME=value");
      return [name, value ?? ""];
    }),
  );
}
