/** `mesarch config`: what a configuration file means, before a daemon is started with it. */
import { backgroundClock } from "../../util/async/clock.ts";
import { agentOptions, checkAgent, type AgentConfig } from "../config/agent-options.ts";
import { compile, ConfigError, describe, settingsOf, type ConfigFile } from "../config/compile.ts";
import { type Declarations, kebab } from "../config/declare.ts";
import { checkMaster, masterOptions, type MasterConfig } from "../config/master-options.ts";
import { readOptionFiles } from "../config/option-files.ts";
import { checkIngress, type IngressConfig, ingressOptions } from "../config/ingress-options.ts";
import { cronOptions } from "../config/cron-options.ts";
import { checkFramework, type FrameworkConfig } from "../config/framework-options.ts";
import { servicesOptions } from "../config/services-options.ts";
import { ownersOf } from "../config/owners.ts";
import { unlikelyResources } from "../config/resources.ts";
import { readClaimRules } from "../../security/jwt-claims.ts";
import { readRateLimits } from "../../core/model/bounds/rate-limits.ts";
import type { Define } from "../commands.ts";
import { readDockerConfig } from "../daemons/given-docker-config.ts";
import { readToken } from "../security/join-token.ts";
import { readEtcdTls } from "../daemons/etcd-access.ts";
import { loadExternalAuth, type ExternalAuthOptions } from "../security/external-auth.ts";
import { loadJsonOption } from "../daemons/json-option.ts";
import { loadPolicy, type PolicyOptions } from "../security/load-policy.ts";
import { loadTlsFiles, type TlsFileOptions } from "../security/tls-files.ts";
import { exposureProblems } from "../security/daemon-exposure.ts";
import type { DaemonKind } from "../security/exposure.ts";
import { defineFromMesos } from "../from-mesos/command.ts";
import { configFile } from "../options.ts";
import type { ReloadContext } from "../daemons/watch-files.ts";
import { pathProblems } from "../daemons/written-paths.ts";
import { readZooKeeper, readZooKeeperTls } from "../daemons/zookeeper-access.ts";

/** What an option says, or names, and how a daemon reads that when it starts. */
type Reading = readonly [given: string | undefined, read: () => Promise<unknown>];

interface Daemon {
  readonly command: string;
  readonly options: Declarations;
  readonly check: (values: any) => readonly string[];
  readonly readings: (values: any) => readonly Reading[];
  /** What is wrong on this host, which need not be the one that the file is for. */
  readonly here: (values: any) => Promise<readonly string[]>;
}

/** Once is enough here. */
const reader: ReloadContext = { log: { info: () => {}, warn: () => {} }, onHangup: () => {}, clock: { ...backgroundClock, after: () => () => {} } };

/** Nobody is asked for keys of others: their server may be reached from elsewhere only. */
function securityReadings(config: PolicyOptions & TlsFileOptions & ExternalAuthOptions): Reading[] {
  const { acls, tlsCert, credentials, httpCredentials, jwtClaimRules } = config;
  return [
    [acls, () => loadPolicy({ acls }, reader)],
    [
      /^https?:/.test(config.jwtKeys ?? "") ? undefined : config.jwtKeys,
      async () => (await loadExternalAuth({ jwtKeys: config.jwtKeys }, reader))?.[Symbol.dispose](),
    ],
    [tlsCert, () => loadTlsFiles(config, reader)],
    [credentials ?? httpCredentials, () => loadExternalAuth({ credentials, httpCredentials }, reader)],
    [jwtClaimRules, () => loadJsonOption("jwt-claim-rules", jwtClaimRules!, readClaimRules)],
  ];
}

const framework: Omit<Daemon, "command" | "options"> = {
  check: checkFramework,
  readings: ({ token }: FrameworkConfig) => [[token, () => readToken(token!, "token", "framework")]],
  here: ({ logFile, auditLog }: FrameworkConfig) => pathProblems({ files: { "log-file": logFile, "audit-log": auditLog } }),
};

const daemons: Readonly<Record<string, Daemon>> = {
  master: {
    command: "master",
    options: masterOptions,
    check: checkMaster,
    readings: (config: MasterConfig) => [
      ...securityReadings(config),
      [config.authorityKey, async () => (await import("../security/master-security.ts")).readAuthorityKey(config.authorityKey!)],
      [config.taskPrivileges, () => loadPolicy({ taskPrivileges: config.taskPrivileges }, reader)],
      [config.sso, async () => (await import("../security/load-sso.ts")).readSsoFile(config.sso!)],
      [config.rateLimits, () => loadJsonOption("rate-limits", config.rateLimits!, readRateLimits)],
    ],
    here: async (config: MasterConfig) => {
      const zooKeeper = config.zk === undefined ? undefined : await readZooKeeper(config.zk);
      const files = await pathProblems({ files: { "log-file": config.logFile, "audit-log": config.auditLog } });
      const tls = await Promise.all([readEtcdTls(config), readZooKeeperTls(config)]);
      return [...tls.flatMap(({ problems }) => problems), ...(zooKeeper?.ok === false ? [zooKeeper.error] : []), ...files];
    },
  },
  agent: {
    command: "agent",
    options: agentOptions,
    check: (config: AgentConfig) => [...checkAgent(config), ...unlikelyResources(config.resources)],
    readings: (config: AgentConfig) => [
      ...securityReadings(config),
      [config.joinToken, () => readToken(config.joinToken!)],
      [config.dockerConfig, () => readDockerConfig(config.dockerConfig!)],
    ],
    here: async ({ workDir, logFile, auditLog, dockerConfig }: AgentConfig) => [
      ...(await pathProblems({ directories: { "work-dir": workDir }, files: { "log-file": logFile, "audit-log": auditLog } })),
      // Its errors are among the readings.
      ...(dockerConfig === undefined
        ? []
        : await readDockerConfig(dockerConfig).then(
            ({ warnings }) => warnings,
            () => [],
          )),
    ],
  },
  services: { command: "service serve", options: servicesOptions, ...framework },
  cron: { command: "cron serve", options: cronOptions, ...framework },
  ingress: {
    command: "ingress",
    options: ingressOptions,
    check: checkIngress,
    readings: ({ token }: IngressConfig) => [[token, () => readToken(token!, "token", "viewer")]],
    here: ({ stateDir, logFile }: IngressConfig) => pathProblems({ directories: { "state-dir": stateDir }, files: { "log-file": logFile } }),
  },
};

export const define: Define = (command, io) => {
  defineFromMesos(command, io);
  command
    .command("validate <file>")
    .description("check a configuration file of one or several daemons, and print the values that would be used")
    .addHelpText("after", "\nOnly the file is read: flags and environment variables are ignored. The exit code is 64 when the file is not valid.")
    .action(async (path: string) => {
      const file = (await configFile(path))!;
      const problems = new Set<string>();
      const texts: string[] = [];
      for (const name of servedBy(file)) {
        try {
          texts.push(await meaning(name, file));
        } catch (error) {
          if (!(error instanceof ConfigError)) throw error;
          for (const problem of error.problems) problems.add(problem);
        }
      }
      if (problems.size > 0) throw new ConfigError([...problems]);
      io.stdout.write(texts.join("\n"));
    });
};

/** Returns enough daemons to cover every option of the file. An option that a master or agent has does not imply a framework. */
function servedBy(file: ConfigFile): string[] {
  const owners = [...settingsOf(file).keys()].map(ownersOf);
  const usual = ["master", "agent"];
  const served = new Set<string>();
  for (const candidates of owners.toSorted((a, b) => a.length - b.length)) {
    if (candidates.some((name) => served.has(name))) continue;
    const preferred = candidates.filter((name) => usual.includes(name));
    // Only an option of its own implies an ingress.
    const others = candidates.filter((name) => name !== "ingress" || candidates.length === 1);
    for (const name of preferred.length > 0 ? preferred : others) served.add(name);
  }
  return served.size > 0 ? Object.keys(daemons).filter((name) => served.has(name)) : usual;
}

async function meaning(name: string, file: ConfigFile): Promise<string> {
  const { command, options, check, readings, here } = daemons[name]!;
  const fromFiles = await readOptionFiles(options, { file });
  const unusable: string[] = [];
  for (const [key, read] of Object.entries(fromFiles)) {
    if (!("problem" in read)) continue;
    unusable.push(`${kebab(key)}: ${read.problem}`);
    fromFiles[key] = { value: options[key]!.default };
  }
  const compiled = compile(options, { file, fromFiles }, check);
  const { json = [], files = [] } = Object.groupBy(readings(compiled.values), ([given]) => (given?.startsWith("{") === true ? "json" : "files"));
  const wrong = [...exposureProblems(name as DaemonKind, compiled as never), ...(await troubleWith(json))];
  if (wrong.length > 0) throw new ConfigError(wrong);
  const lines = describe(options, compiled);
  const given = lines.filter((_, i) => compiled.origins[Object.keys(options)[i]!] !== "default").map((line) => line.replace(/ {2}# file .*$/, ""));
  const notes = [...unusable, ...(await here(compiled.values)), ...(await troubleWith(files))].map((problem) => `  on this host: ${problem}\n`);
  return `mesarch ${command}:\n${given.map((line) => `  ${line}\n`).join("")}  defaults for the ${lines.length - given.length} other options\n${notes.join("")}`;
}

async function troubleWith(readings: readonly Reading[]): Promise<string[]> {
  const outcomes = await Promise.allSettled(readings.map(async ([given, read]) => given !== undefined && (await read())));
  const problemsOf = (error: unknown): readonly string[] => (error instanceof ConfigError ? error.problems : [(error as Error).message]);
  return outcomes.flatMap((outcome) => (outcome.status === "fulfilled" ? [] : problemsOf(outcome.reason)));
}
