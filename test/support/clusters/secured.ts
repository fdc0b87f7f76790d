/**
 * An in-process secured cluster: a leader and a standby with their real TLS servers, and a caller of every kind. The objects that
 * each caller owns are seeded as if by an earlier leader, because most kinds of caller could not create them.
 */
import { Agent, type IncomingMessage, request, type RequestOptions } from "node:https";
import { createSecureContext } from "node:tls";
import type { Client, ServiceError } from "@grpc/grpc-js";
import { systemClock } from "../../../src/util/async/clock.ts";
import { defaultSuspicionSettings } from "../../../src/core/election/suspicion.ts";
import type { Change } from "../../../src/core/registry/change.ts";
import { authentication } from "../../../src/security/authentication.ts";
import { Authority } from "../../../src/security/authority.ts";
import { makeRequest } from "../../../src/security/certificates.ts";
import { expectServer } from "../../../src/security/certificate-grants.ts";
import { identityCredentials, masterTlsOptions } from "../../../src/security/channel-credentials.ts";
import { ClusterAuthority } from "../../../src/security/cluster-authority.ts";
import { type Grant, KINDS } from "../../../src/core/model/access/caller.ts";
import type { ServerSecurity, TlsMaterial } from "../../../src/core/interfaces/server-security.ts";
import type { DrillFaults } from "../../../src/core/interfaces/drill-faults.ts";
import { TelemetryRecorder } from "../../../src/telemetry/recorder.ts";
import { openClient } from "../../../src/wire/channel.ts";
import { MesosOperatorItem, MesosOperatorServiceService } from "../../../src/wire/gen/mesarch/v1/mesos_operator.ts";
import { type OperatorRequest, type OperatorResponse, OperatorServiceService } from "../../../src/wire/gen/mesarch/v1/operator.ts";
import { type Authorities, HeadRecord, MetaRecord } from "../../../src/wire/gen/mesarch/v1/registry.ts";
import { Call, type Response } from "../../../src/wire/gen/mesos/v1/master/master.ts";
import { FrameworkInfo, TaskInfo, TaskState } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { encodeJson } from "../../../src/wire/json/index.ts";
import { encodeChange } from "../../../src/master/registry-codec.ts";
import { Rig, task } from "../../hostile/rig.ts";
import { merged } from "../merged.ts";
import { OLDEST_PEER_RELEASE } from "../../../src/core/model/releases.ts";

const FIRST_EPOCH = { generation: 1, revision: 1 };
const KEY_FILE = "a file of many random digits";
const LONG_TIMEOUT_MS = 3_600_000;
/** Both masters pause whenever this process does. Long timeouts keep a pause from stalling the leader or causing a takeover. */
const LONG_TIMEOUTS = {
  stallAfterMs: LONG_TIMEOUT_MS,
  suspicion: { ...defaultSuspicionSettings, silenceMs: LONG_TIMEOUT_MS, stuckMs: LONG_TIMEOUT_MS },
};

/** A response from either transport, with an HTTP status code. */
export interface ApiResult {
  readonly code: number;
  readonly text: string;
  readonly headers?: IncomingMessage["headers"];
}

const grpcCodes: Readonly<Record<number, number>> = { 3: 400, 5: 404, 7: 403, 14: 503, 16: 401 };
const asIs = (bytes: Buffer): Buffer => bytes;

/** A client of the masters, with or without a certificate. */
export class TestCaller {
  /** The principal, from which the names of its role, framework, task and agent are derived. */
  readonly name: string;
  readonly kind: Grant["kind"] | "anybody";
  readonly #material: TlsMaterial;
  readonly #clients: { close(): void }[];
  /** The connections to each master, shared by all calls. */
  readonly #open = new Map<Rig, { readonly client: Client; readonly agent: Agent }>();

  constructor(grant: Grant | undefined, material: TlsMaterial, clients: { close(): void }[]) {
    this.name = grant?.principal ?? "anybody";
    this.kind = grant?.kind ?? "anybody";
    this.#material = material;
    this.#clients = clients;
  }

  /** Returns this caller's gRPC client for the master, with the same interface as a rig. */
  at(rig: Rig): { client(): Client } {
    const { client } = this.#to(rig);
    return { client: () => client };
  }

  #to(rig: Rig): { readonly client: Client; readonly agent: Agent } {
    const known = this.#open.get(rig);
    if (known !== undefined) return known;
    const credentials = identityCredentials({ material: () => this.#material, server: "master" });
    const client = openClient(rig.address, { kind: "client", credentials });
    const { key, cert, ca } = this.#material;
    const secureContext = createSecureContext({ ca, ...(key === "" ? {} : { key, cert }) });
    const agent = new Agent({ keepAlive: true, secureContext, checkServerIdentity: expectServer("master") });
    this.#clients.push(client, { close: () => agent.destroy() });
    this.#open.set(rig, { client, agent });
    return { client, agent };
  }

  operatorCall(rig: Rig, call: OperatorRequest["call"], allowStale = false): Promise<ApiResult & { readonly response?: OperatorResponse }> {
    const { path, requestSerialize, responseDeserialize } = OperatorServiceService.call;
    return new Promise((resolve) => {
      const onResponse = (error: ServiceError | null, response?: OperatorResponse): void =>
        resolve(error === null ? { code: 200, text: JSON.stringify(response, plain), response: response! } : grpcErrorResult(error));
      this.at(rig).client().makeUnaryRequest(path, requestSerialize, responseDeserialize, { allowStale, call }, onResponse);
    });
  }

  /** Mesos' operator API over gRPC. */
  mesos(rig: Rig, call: Partial<Call>): Promise<ApiResult> {
    const { path } = MesosOperatorServiceService.call;
    const stream = this.at(rig)
      .client()
      .makeServerStreamRequest(path, asIs, MesosOperatorItem.decode, Buffer.from(Call.encode(Call.fromPartial(call as never)).finish()));
    const parts: Response[] = [];
    let status = { code: 0, text: "" };
    return new Promise((resolve) => {
      stream.on("data", ({ item }: MesosOperatorItem) => {
        if (item?.$case === "status") status = { code: item.value.code, text: item.value.message };
        else if (item?.$case === "response") parts.push(item.value);
      });
      stream.on("error", (error: ServiceError) => resolve(grpcErrorResult(error)));
      stream.on("end", () => resolve({ ...status, text: status.text || JSON.stringify(merged([{}, ...parts]), plain) }));
    });
  }

  /** Mesos' operator API over HTTP. */
  async mesosHttp(rig: Rig, call: Partial<Call>): Promise<ApiResult> {
    return this.http(rig, "POST", "/api/v1", encodeJson(Call, Call.fromPartial(call as never)));
  }

  /** If `isStream`, resolves with the first chunk of the response. */
  http(
    rig: Rig,
    method: string,
    path: string,
    body: string | Buffer = "",
    headers: Readonly<Record<string, string>> = {},
    isStream = false,
  ): Promise<ApiResult> {
    const { agent } = this.#to(rig);
    const json = { "Content-Type": "application/json", Accept: "application/json" };
    const options = { host: "127.0.0.1", port: rig.http, method, path, agent };
    return new Promise((resolve, reject) => {
      const sent = request({ ...options, headers: { ...(body.length > 0 ? json : {}), ...headers } } as RequestOptions, (response) => {
        let text = "";
        const end = (): void => resolve({ code: response.statusCode!, text, headers: response.headers });
        response.on("data", (chunk) => {
          text += String(chunk);
          if (isStream) (end(), sent.destroy());
        });
        response.on("end", end).on("error", end);
      });
      sent.on("error", reject).end(body);
    });
  }
}

export function grpcErrorResult({ code, details }: Pick<ServiceError, "code" | "details">): ApiResult {
  return { code: grpcCodes[code] ?? 500, text: details };
}

const plain = (_: string, value: unknown): unknown => (typeof value === "bigint" ? String(value) : value);

/** An entry of the audit log. */
export interface Audited {
  readonly principal: string;
  readonly from: string;
  readonly what: string;
  readonly on: unknown;
  readonly code: number;
}

export interface SecuredOptions {
  /** Stored in the registry in addition to the rows that each principal owns. */
  readonly extraRows?: readonly Change[];
  readonly drills?: DrillFaults;
}

export class SecuredCluster implements AsyncDisposable {
  readonly audited: Audited[];
  readonly leader: Rig;
  readonly standby: Rig;
  /** By kind. "anybody" presents no certificate. The principal "other" owns objects that belong to none of these callers. */
  readonly callers = new Map<TestCaller["kind"], TestCaller>();
  readonly authority: Authority;
  readonly #clients: { close(): void }[];
  readonly #identities: ClusterAuthority;

  private constructor(
    leader: Rig,
    standby: Rig,
    authority: Authority,
    clients: { close(): void }[],
    identities: ClusterAuthority,
    audited: Audited[],
  ) {
    this.audited = audited;
    this.leader = leader;
    this.standby = standby;
    this.authority = authority;
    this.#clients = clients;
    this.#identities = identities;
  }

  static async start({ extraRows = [], drills }: SecuredOptions = {}): Promise<SecuredCluster> {
    const now = Date.now();
    let record: Authorities = await Authority.next(undefined, KEY_FILE, now);
    const { log } = new TelemetryRecorder();
    const identities = new ClusterAuthority({ keyFile: KEY_FILE, master: "m", hosts: ["127.0.0.1"], policy: {}, clock: systemClock, log });
    identities.attach({ current: () => record, isLeading: true, write: async (next) => void (record = next) });
    identities.check();
    await identities.ready;
    const material = (): TlsMaterial | undefined => identities.material();
    const audited: Audited[] = [];
    const security: ServerSecurity = {
      audit:
        ({ principal }, from) =>
        (what, on, code) =>
          void audited.push({ principal, from, what, on, code }),
      tls: { material, isOptional: false },
      callerOf: authentication({ isRequired: true, tokens: [(token) => identities.read(token)] }),
    };
    const serverOptions = {
      security,
      identities,
      drills,
      credentials: identityCredentials({ material, server: "master" }),
      toMaster: masterTlsOptions(material),
    };
    const leader = await Rig.start({ ...LONG_TIMEOUTS, name: "m1" }, [...seedRows(), ...extraRows.map((row) => encodeChange(row))], serverOptions);
    const standby = await Rig.start({ ...LONG_TIMEOUTS, name: "m2" }, [], { ...serverOptions, server: leader.server });

    const authority = await Authority.open(record, KEY_FILE);
    const clients: { close(): void }[] = [];
    const grants = KINDS.map((kind): Grant => ({ kind, principal: kind, ...(kind === "framework" ? {} : { roles: [kind] }) }));
    const cluster = new SecuredCluster(leader, standby, authority, clients, identities, audited);
    for (const person of await Promise.all(grants.map((grant) => cluster.enrolled(grant)))) cluster.callers.set(person.kind, person);
    cluster.callers.set("anybody", new TestCaller(undefined, { key: "", cert: "", ca: authority.trusted }, clients));
    return cluster;
  }

  /** Creates a caller whose certificate was issued by this authority at this time. */
  async enrolled(grant: Grant, by = this.authority, at = Date.now()): Promise<TestCaller> {
    const { key, request: signingRequest } = await makeRequest();
    return new TestCaller(grant, { key, cert: await by.issue(signingRequest, grant, [], at), ca: this.authority.trusted }, this.#clients);
  }

  caller(kind: TestCaller["kind"]): TestCaller {
    return this.callers.get(kind)!;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const client of this.#clients) client.close();
    this.#identities[Symbol.dispose]();
    await this.standby[Symbol.asyncDispose]();
    await this.leader[Symbol.asyncDispose]();
  }
}

/** Seeds a framework, an agent, an executor and a task for each principal, with the id prefixes `f-`, `a-`, `e-` and `t-`. */
function seedRows(): { key: string; value: Uint8Array }[] {
  const names = [...KINDS, "anybody", "other"];
  const changes = names.flatMap((name, index): Change[] => {
    const launch = (digit: string): string => `${digit}${index.toString(16)}`.padEnd(32, "0");
    const environment = { variables: [{ name: "PASSWORD", value: `secret-${name}` }] };
    const executor = { executorId: { value: `e-${name}` }, frameworkId: { value: `f-${name}` }, type: 2, command: { value: "true", environment } };
    const common = {
      frameworkId: `f-${name}`,
      agentId: `a-${name}`,
      agentTerm: 1,
      generation: 1,
      state: TaskState.TASK_RUNNING,
      latestState: TaskState.TASK_RUNNING,
      seq: 1,
      uuid: new Uint8Array(),
      traceparent: "",
      settled: false,
      settledTold: false,
      role: name,
      launchedAt: 1,
    };
    return [
      agentRow(`a-${name}`, name),
      frameworkRow(`f-${name}`, name),
      { table: "weights", id: name, record: { role: name, weight: 2 } },
      {
        table: "tasks",
        id: launch("e"),
        record: {
          ...common,
          launchId: launch("e"),
          info: TaskInfo.fromPartial({ executor, agentId: { value: `a-${name}` }, resources: [scalar("cpus", 0.1)] } as never),
        },
      },
      {
        table: "tasks",
        id: launch("1"),
        record: {
          ...common,
          launchId: launch("1"),
          runId: launch("e"),
          info: TaskInfo.fromPartial(task(`t-${name}`, `a-${name}`, { command: undefined, executor }) as never),
        },
      },
    ];
  });
  const meta = MetaRecord.encode({ clusterId: "c", generation: 1, format: 1, lastEpochBefore: undefined }).finish();
  const head = HeadRecord.encode({ epoch: FIRST_EPOCH, master: "m0", n: 1, ops: 0, clusterClock: 10 }).finish();
  return [{ key: "meta", value: meta }, { key: "head", value: head }, ...changes.map((change) => encodeChange(change))];
}

const scalar = (of: string, value: number) => ({ name: of, type: 0, scalar: { value }, reservations: [] });

/** A registered agent of the principal `name`. */
export function agentRow(id: string, name: string): Change {
  return {
    table: "agents",
    id,
    record: {
      info: { hostname: name, resources: [scalar("cpus", 8), scalar("mem", 4096)], attributes: [] } as never,
      incarnation: { starts: 1, nonce: `i-${name}` },
      address: "127.0.0.1:1",
      registrationNonce: `n-${name}`,
      version: OLDEST_PEER_RELEASE,
      term: 1,
      standing: { $case: "in", value: true },
      unreachableTimeMs: 0,
      deactivated: false,
      generation: 1,
      principal: name,
    },
  };
}

/** A subscribed framework whose principal, role and user are `name`. */
export function frameworkRow(id: string, name: string): Change {
  return {
    table: "frameworks",
    id,
    record: {
      info: FrameworkInfo.fromPartial({
        id: { value: id },
        user: name,
        name,
        principal: name,
        roles: [name],
        capabilities: [{ type: 6 }],
        failoverTimeout: 3_600,
      } as never),
      principal: name,
      suppressedRoles: [],
      standing: { $case: "subscribed", value: FIRST_EPOCH },
      lostByMaster: false,
    },
  };
}
