/** Runs `mesarch setup` and `mesarch join`, and prints their results. */
import { MASTER_TOKEN_LIFE_MS } from "../../core/model/access/caller.ts";
import { defaultPorts, hostPort } from "../../core/model/network/host-port.ts";
import { EtcdAdmin } from "../../master/etcd/admin.ts";
import { DEFAULT_PREFIX } from "../../master/etcd/keys.ts";
import { primaryAddress } from "../../util/net/host-address.ts";
import type { FirstHostConfig, JoinConfig, SetupConfig } from "../config/host-options.ts";
import type { Io } from "../io.ts";
import { readToken } from "../security/join-token.ts";
import { readAuthorityKey } from "../security/master-security.ts";
import { identityPathFor, newUserIdentity } from "../security/user-identity.ts";
import { progressLines } from "../snapshot/progress.ts";
import { readSnapshot } from "../snapshot/snapshot-file.ts";
import { cloudSteps } from "./cloud.ts";
import { adminClient, agentIdentityPath } from "./daemons.ts";
import { ownEtcd } from "./etcd-member.ts";
import { Host, runSteps, type Step } from "./host.ts";
import { hostPaths } from "./layout.ts";
import { limitations } from "./limitations.ts";
import { faultTolerance } from "./membership.ts";
import { planNewHost } from "./new-host.ts";
import { type Admin, planAgentJoin, planMasterJoin, planSetup } from "./plans.ts";
import { lockHost, prepareHost } from "./preflight.ts";
import { publicIngressNote } from "./private-address.ts";
import { checkJoiningHost, gainsAgent, withAcceptedPorts } from "./protection-check.ts";
import { readRecord } from "./record.ts";
import { explainIfSuperseded } from "./superseded-host.ts";
import { waitForMasters } from "./wait-for-masters.ts";
import { loadIdentity } from "../../security/identity-file.ts";
import { fetchNamesakes } from "../../security/enrolment.ts";
import { nameClashCondition } from "../../core/model/problems/hosts.ts";

const AGENT_TOKEN_LIFE_MS = 86_400_000;

export async function runSetup(config: FirstHostConfig, io: Io): Promise<void> {
  await using _lock = config.dryRun ? undefined : await lockHost(hostPaths(config.root));
  const host = await withAcceptedPorts(await prepareHost("first", config, io), config.requireProtection);
  const admin = adminOf(config, io);
  const prefix = (await host.setting("master", "etcd-prefix")) ?? DEFAULT_PREFIX;
  const backup = config.snapshot && {
    authorityKey: await readAuthorityKey(config.authorityKey!),
    snapshot: await readSnapshot(config.snapshot, prefix, progressLines(io.stderr)),
  };
  if (!(await execute(host, await planSetup(host, admin, backup || undefined, config.networkRange, config), config, io))) return;
  host.note(`\n${await summary(host)}\nKeep a copy of ${host.paths.authorityKey} in a safe place: a restore on a new host needs it.\n`);
  io.stdout.write(await joinCommands(host, admin));
  await noteLimitations(host);
}

export async function runJoin(masters: readonly string[], config: JoinConfig, io: Io): Promise<void> {
  await using _lock = config.dryRun ? undefined : await lockHost(hostPaths(config.root));
  const role = config.master ? "master" : "agent";
  const token = await readToken(config.token!, "token", role);
  if (config.newHost && !(await leaveOriginal(masters, token, config, io))) return;
  const host = await withAcceptedPorts(await prepareHost(role, config, io, masters), config.requireProtection);
  if (config.requireProtection && (await gainsAgent(host))) await waitForMasters(host, () => checkJoiningHost(host, masters, token));
  const steps = await waitForMasters(host, () =>
    config.master ? planMasterJoin(host, adminOf(config, io), masters, token) : planAgentJoin(host, masters, token, config.dryRun),
  );
  if (!(await execute(host, steps, config, io))) return;
  host.note(`\n${await summary(host)}`);
  await noteLimitations(host);
  await noteNameClash(host, masters);
}

/** The host has joined in any case, and the list of problems has the same warning. */
async function noteNameClash(host: Host, masters: readonly string[]): Promise<void> {
  const identity = host.record.daemons.includes("agent") ? loadIdentity(await agentIdentityPath(host)) : undefined;
  const addresses = identity === undefined ? [] : await fetchNamesakes(masters, identity).catch(() => []);
  if (addresses.length === 0) return;
  const { cause, remedy } = nameClashCondition({ name: host.record.name, addresses });
  host.note(`\nwarning: ${cause}. ${remedy}`);
}

/** Returns false after a dry run on a clone, whose further steps depend on these. */
async function leaveOriginal(masters: readonly string[], token: string, config: JoinConfig, io: Io): Promise<boolean> {
  const paths = hostPaths(config.root);
  const record = await readRecord(paths);
  if (record === undefined) return true;
  const clone = new Host(record, paths, { timeoutMs: config.timeout, note: (line) => void io.stderr.write(`${line}\n`) });
  const steps = await planNewHost(clone, masters, token, config);
  if (config.requireProtection && !config.without?.includes("agent")) await waitForMasters(clone, () => checkJoiningHost(clone, masters, token));
  if (config.dryRun) printPlan([...steps, { title: "Join as a new host" }], io);
  else await runSteps(steps, clone.note);
  return !config.dryRun;
}

async function noteLimitations(host: Host): Promise<void> {
  const lines = await limitations(host);
  if (lines.length > 0) host.note(`\n${lines.join("\n")}`);
}

function adminOf({ admin, identity, dryRun }: SetupConfig, io: Io): Admin {
  return { name: admin, identity: (dryRun ? identityPathFor : newUserIdentity)(identity, io.env) };
}

/** Returns false after a dry run. */
async function execute(host: Host, plan: readonly Step[], config: SetupConfig, io: Io): Promise<boolean> {
  const { dryRun } = config;
  const steps = [...cloudSteps(host, config), ...plan];
  if (dryRun) printPlan(steps, io);
  else await runSteps(steps, host.note).catch(async (error: unknown) => Promise.reject(await explainIfSuperseded(host, io.env, error)));
  return !dryRun;
}

function printPlan(steps: readonly Pick<Step, "title">[], io: Io): void {
  io.stdout.write(`Without --dry-run, the command would:\n${steps.map(({ title }, index) => `${index + 1}. ${title}\n`).join("")}`);
}

async function summary(host: Host): Promise<string> {
  const { name, address, daemons, role, init } = host.record;
  const lines = [`${name} runs ${daemons.join(", ")}.`];
  if (role !== "agent") {
    using admin = await EtcdAdmin.connect(await ownEtcd(host));
    lines.push(faultTolerance((await admin.members()).filter(({ isLearner }) => !isLearner).length));
  }
  if (daemons.includes("ingress")) {
    const note = publicIngressNote(address, await primaryAddress(), await host.setting("ingress", "ip"));
    if (note !== undefined) lines.push(note);
  }
  const root = host.paths.root === "/" ? "" : ` --root ${host.paths.root}`;
  if (init === "none") lines.push(`To start the daemons at boot, let this host's init system run: mesarch host start${root}`);
  return lines.join("\n");
}

async function joinCommands(host: Host, admin: Admin): Promise<string> {
  using operator = await adminClient(host, admin.identity);
  const master = await operator.createToken({ kind: "master", principal: "new-master" }, MASTER_TOKEN_LIFE_MS.default);
  const agent = await operator.createToken({ kind: "agent", principal: "" }, AGENT_TOKEN_LIFE_MS);
  const address = await host.address("master");
  const target = address === hostPort(host.record.address, defaultPorts.master) && !address.startsWith("[") ? host.record.address : `'${address}'`;
  return `# On each further master's host, within an hour. This token gives full control of the cluster:
mesarch join ${target} --master --token ${master}

# On each host that only runs tasks, within a day:
mesarch join ${target} --token ${agent}
`;
}
