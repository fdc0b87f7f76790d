/** The queries of the SDK's operator client that the services framework makes, over the simulated network. Each is one attempt. */
import { type AgentView, type MasterView, MesarchError, type QuotaView, type RoleView, type SchedulerSession } from "../../../src/sdk/index.ts";
import { Maintenance } from "../../../src/sdk/operator/maintenance.ts";
import type { Request } from "../../../src/sdk/operator/options.ts";
import { encoded } from "../../../src/wire/encoded.ts";
import { ListQuery } from "../../../src/wire/gen/mesarch/v1/lists.ts";
import { OperatorRequest, OperatorResponse } from "../../../src/wire/gen/mesarch/v1/operator.ts";
import { doorOf } from "../actors/masters.ts";
import type { Network } from "../world/network.ts";
import { opened } from "../actors/operator-door.ts";
import type { SimProcess } from "../world/virtual-time.ts";

type Answer = NonNullable<OperatorResponse["answer"]>;
type AnswerValue<Case> = Extract<Answer, { $case: Case }>["value"];

/** The limit that the framework gives its queries. */
const TIMEOUT_MS = 3_000;

/** A simulated cluster is so small that each list has one page. */
export class SimOperator {
  readonly maintenance: Maintenance = new Maintenance({
    schedule: () => this.#query({ $case: "getMaintenanceSchedule", value: {} }, "maintenanceSchedule"),
    agents: (value) => this.#query({ $case: "listAgentMaintenance", value }, "agentMaintenance"),
    command: (request) => this.#query(request, "done").then(({ message }) => message),
  });
  readonly #network: Network;
  readonly #process: SimProcess;
  readonly #session: Pick<SchedulerSession, "leader">;

  constructor(network: Network, process: SimProcess, session: Pick<SchedulerSession, "leader">) {
    this.#network = network;
    this.#process = process;
    this.#session = session;
  }

  async call(call: Request): Promise<OperatorResponse> {
    const address = this.#session.leader?.address;
    if (address === undefined) throw new MesarchError("no_leader", "no master leads");
    const { promise, resolve, reject } = Promise.withResolvers<Uint8Array>();
    const fail = (): void => reject(new MesarchError("unavailable", `${address} did not respond`));
    const cancelTimer = this.#process.clock.after(TIMEOUT_MS, fail);
    const connecting = this.#network.connect(this.#process, doorOf(address, "calls"));
    void connecting.then((wire) => {
      if (wire === undefined) return fail();
      wire.onMessage = resolve;
      wire.onClose = fail;
      wire.send(encoded(OperatorRequest, OperatorRequest.fromPartial({ call })));
    });
    const response = opened(
      await promise.finally(() => {
        cancelTimer();
        void connecting.then((wire) => wire?.close());
      }),
    );
    if (response instanceof Uint8Array) return OperatorResponse.decode(response);
    throw new MesarchError(response.code, response.message);
  }

  async masters(): Promise<MasterView[]> {
    return (await this.#query({ $case: "listMasters", value: {} }, "masters")).masters;
  }

  async quotas(): Promise<QuotaView[]> {
    return (await this.#query({ $case: "listQuotas", value: {} }, "quotas")).quotas;
  }

  async roles(): Promise<RoleView[]> {
    return (await this.#query({ $case: "listRoles", value: {} }, "roles")).roles;
  }

  async *searchAgents(given: Partial<ListQuery>, _options?: object, extras: object = {}): AsyncGenerator<AgentView[], undefined> {
    const query = ListQuery.fromPartial({ limit: 100, ...given });
    yield (await this.#query({ $case: "listAgents", value: { query, ...extras } }, "agents")).agents;
  }

  async #query<Case extends Answer["$case"]>(request: Request, expected: Case): Promise<AnswerValue<Case>> {
    const { answer } = await this.call(request);
    if (answer?.$case !== expected) throw new MesarchError("internal", `${request.$case} got the answer ${answer?.$case}`);
    return answer.value as AnswerValue<Case>;
  }
}
