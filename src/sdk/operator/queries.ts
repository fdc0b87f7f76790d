/** The methods of `OperatorClient` that change nothing. */
import type { HostAccessView } from "../../wire/gen/mesarch/v1/network.ts";
import { MesarchError } from "../../util/base/errors.ts";
import type { QuotaView, RoleView } from "../../wire/gen/mesarch/v1/quota.ts";
import type {
  LeadershipDetails,
  AgentView,
  FrameworkAddress,
  FrameworkView,
  MasterView,
  OfferExplanation,
  RegistryRow,
  Status,
  StoreView,
  TaskView,
} from "../../wire/gen/mesarch/v1/operator.ts";
import { idOf, objectOf, optionsOf, stringOf, stringsOf } from "../arguments.ts";
import { readLog, type LogLocation, type LogOptions, type LogPart } from "./logs.ts";
import { watchEvents, type EventOptions, type OperatorNews } from "./operator-events.ts";
import type { CallOptions } from "../scheduler/pending-calls.ts";
import { type CredentialList, listCredentials } from "./credentials.ts";
import type { OperationView } from "../../wire/gen/mesarch/v1/operations.ts";
import type { OperationFilter, OperatorOptions, ReadOptions, Request, TaskFilter } from "./options.ts";
import { countOf, OperatorConnection } from "./connection.ts";
import { openTaskFiles, type TaskFiles } from "./agent-calls.ts";
import { ListQuery } from "../../wire/gen/mesarch/v1/lists.ts";
import * as keys from "../option-keys.ts";
import { checkOptions, pickOptions } from "../unknown-options.ts";

export abstract class OperatorQueries {
  /** @internal */
  protected readonly connection: OperatorConnection;

  constructor(options: OperatorOptions) {
    checkOptions("OperatorClient", options, keys.OPERATOR);
    this.connection = new OperatorConnection(options);
  }

  async status(options: ReadOptions = {}): Promise<Status> {
    checkOptions("OperatorClient.status", options, keys.READ);
    return this.connection.query({ $case: "getStatus", value: {} }, "status", options);
  }

  async masters(options: ReadOptions = {}): Promise<MasterView[]> {
    checkOptions("OperatorClient.masters", options, keys.READ);
    return (await this.connection.query({ $case: "listMasters", value: {} }, "masters", options)).masters;
  }

  async agents(options: ReadOptions = {}): Promise<AgentView[]> {
    checkOptions("OperatorClient.agents", options, keys.READ);
    return pages(async (after) => {
      const { agents, next } = await this.connection.query({ $case: "listAgents", value: { after } }, "agents", options);
      return { rows: agents, next };
    });
  }

  async frameworks(options: ReadOptions = {}): Promise<FrameworkView[]> {
    checkOptions("OperatorClient.frameworks", options, keys.READ);
    return pages(async (after) => {
      const { frameworks, next } = await this.connection.query({ $case: "listFrameworks", value: { after } }, "frameworks", options);
      return { rows: frameworks, next };
    });
  }

  /** @internal Yields the agents that match, page by page. */
  searchAgents(
    given: Partial<ListQuery>,
    options: ReadOptions = {},
    extras: { readonly withPreemptible?: boolean } = {},
  ): AsyncGenerator<AgentView[], undefined> {
    return searchPages(given, async (query) => {
      const { agents, next } = await this.connection.query(
        { $case: "listAgents", value: { query, after: query.after, ...extras } },
        "agents",
        options,
      );
      return { rows: agents, next };
    });
  }

  /** @internal */
  searchFrameworks(given: Partial<ListQuery>, options: ReadOptions = {}): AsyncGenerator<FrameworkView[], undefined> {
    return searchPages(given, async (query) => {
      const { frameworks, next } = await this.connection.query(
        { $case: "listFrameworks", value: { query, after: query.after } },
        "frameworks",
        options,
      );
      return { rows: frameworks, next };
    });
  }

  /** @internal */
  searchTasks(given: Partial<ListQuery>, options: ReadOptions = {}): AsyncGenerator<TaskView[], undefined> {
    return searchPages(given, async (query) => {
      const value = { frameworkId: "", agentId: "", finished: false, limit: 0, query };
      const { tasks, next } = await this.connection.query({ $case: "listTasks", value }, "tasks", options);
      return { rows: tasks, next };
    });
  }

  /** The key-value stores of frameworks that the caller may see, with their sizes. */
  async stores(options: ReadOptions = {}): Promise<StoreView[]> {
    checkOptions("OperatorClient.stores", options, keys.READ);
    return pages(async (after) => {
      const { stores, next } = await this.connection.query({ $case: "listStores", value: { after } }, "stores", options);
      return { rows: stores, next };
    });
  }

  /** Which agents a framework is offered, in each of its roles, and what keeps the others from it. Rejects with "not_found". */
  async explainOffers(frameworkId: string, options: CallOptions = {}): Promise<OfferExplanation[]> {
    checkOptions("OperatorClient.explainOffers", options, keys.CALL);
    const id = idOf("framework", frameworkId);
    return pages(async (after) => {
      const { explanations, next } = await this.connection.query(
        { $case: "explainOffers", value: { frameworkId: id, after } },
        "offerExplanations",
        options,
      );
      return { rows: explanations, next };
    });
  }

  /** `truncated` is true if more tasks match than the limit or one response allows. */
  async tasks(filter: TaskFilter = {}, options: ReadOptions = {}): Promise<{ tasks: TaskView[]; truncated: boolean }> {
    checkOptions("OperatorClient.tasks", filter, keys.TASK_FILTER);
    checkOptions("OperatorClient.tasks", options, keys.READ);
    const { finished = false } = objectOf("filter", filter);
    const limit = countOf("limit", filter.limit ?? 0);
    // To the master an empty id is no filter: that is for one that was not given.
    const frameworkId = filter.frameworkId === undefined ? "" : idOf("framework", filter.frameworkId);
    const agentId = filter.agentId === undefined ? "" : idOf("agent", filter.agentId);
    return this.connection.query({ $case: "listTasks", value: { frameworkId, agentId, finished, limit } }, "tasks", options);
  }

  /** By task id or launch id, or a unique prefix of either. Rejects with "not_found". */
  async task(id: string, options: ReadOptions = {}): Promise<TaskView> {
    checkOptions("OperatorClient.task", options, keys.READ);
    const [task] = (await this.connection.query({ $case: "getTask", value: { id: idOf("task", id) } }, "tasks", options)).tasks;
    if (task === undefined) throw new MesarchError("not_found", `there is no task "${id}"`);
    return task;
  }

  /** Newest first; at most `limit`, default 20. */
  async leaderHistory(options: ReadOptions & { readonly limit?: number } = {}): Promise<LeadershipDetails[]> {
    checkOptions("OperatorClient.leaderHistory", options, keys.LEADER_HISTORY);
    const request: Request = { $case: "getLeaderHistory", value: { limit: countOf("limit", optionsOf(options).limit ?? 0) } };
    return (await this.connection.query(request, "leaderHistory", options)).leaders;
  }

  /** The registry's rows, page by page. `kinds`: letters of row kinds, default all. */
  async *registry(options: ReadOptions & { readonly kinds?: readonly string[] } = {}): AsyncGenerator<RegistryRow> {
    checkOptions("OperatorClient.registry", options, keys.REGISTRY);
    let after = "";
    do {
      const value = { kinds: stringsOf("kinds", optionsOf(options).kinds ?? []), after, limit: 0 };
      const page = await this.connection.query({ $case: "dumpRegistry", value }, "registry", options);
      yield* page.rows;
      after = page.next;
    } while (after !== "");
  }

  /** Tokens that have not expired, oldest first. */
  async tokens(options: CallOptions = {}): Promise<CredentialList> {
    checkOptions("OperatorClient.tokens", options, keys.CALL);
    return listCredentials((after) => this.connection.query({ $case: "listCredentials", value: { tokens: true, after } }, "credentials", options));
  }

  /** Holders of certificates of the built-in CA, oldest first, followed by the agents. */
  async identities(options: CallOptions = {}): Promise<CredentialList> {
    checkOptions("OperatorClient.identities", options, keys.CALL);
    return listCredentials((after) => this.connection.query({ $case: "listCredentials", value: { tokens: false, after } }, "credentials", options));
  }

  /** Roles that have a framework, a weight, a quota or a reservation, sorted by name. */
  async roles(options: CallOptions = {}): Promise<RoleView[]> {
    checkOptions("OperatorClient.roles", options, keys.CALL);
    return pages(async (after) => {
      const { roles, next } = await this.connection.query({ $case: "listRoles", value: { after } }, "roles", options);
      return { rows: roles, next };
    });
  }

  /** The roles that have a quota, with what they consume of it. */
  async quotas(options: ReadOptions = {}): Promise<QuotaView[]> {
    checkOptions("OperatorClient.quotas", options, keys.READ);
    return (await this.connection.query({ $case: "listQuotas", value: {} }, "quotas", options)).quotas;
  }

  /** Offer operations that are pending or not acknowledged, oldest first. */
  async operations(filter: OperationFilter = {}, options: ReadOptions = {}): Promise<OperationView[]> {
    checkOptions("OperatorClient.operations", filter, keys.OPERATION_FILTER);
    checkOptions("OperatorClient.operations", options, keys.READ);
    const { frameworkId, agentId, uuid, finished = false } = objectOf("filter", filter);
    const idOrAny = (what: string, id: string | undefined): string => (id === undefined ? "" : idOf(what, id));
    const value = { frameworkId: idOrAny("framework", frameworkId), agentId: idOrAny("agent", agentId), uuid: idOrAny("operation", uuid), finished };
    const all = await pages(async (after) => {
      const { operations, next } = await this.connection.query({ $case: "listOperations", value: { ...value, after } }, "operations", options);
      return { rows: operations, next };
    });
    return all.sort((a, b) => a.createdMs - b.createdMs);
  }

  /** Streams changes as they commit, across leaders. After each reconnection it sends the current state again. */
  events(options: EventOptions = {}): AsyncGenerator<OperatorNews, undefined> {
    checkOptions("OperatorClient.events", options, keys.EVENTS);
    return watchEvents(this.connection.tracker, this.connection.masters, optionsOf(options));
  }

  /** Streams a task's output from its agent, and resumes after a restart of the agent. */
  logs(id: string, options: LogOptions = {}): AsyncGenerator<LogPart, undefined> {
    checkOptions("OperatorClient.logs", options, keys.LOGS);
    return this.#readLog(() => this.task(id, { signal: options.signal }), options);
  }

  /** @internal Reads a task that the masters may no longer remember. */
  logsAt(location: LogLocation, options: LogOptions): AsyncGenerator<LogPart, undefined> {
    return this.#readLog(async () => location, options);
  }

  #readLog(find: () => Promise<LogLocation>, options: LogOptions): AsyncGenerator<LogPart, undefined> {
    return readLog({
      find,
      agents: this.connection.agents,
      clock: this.connection.clock,
      timeoutMs: optionsOf(options).timeoutMs ?? this.connection.timeoutMs,
      options,
    });
  }

  /**
   * Opens the sandbox of a task, which its agent keeps for a while after the task has ended.
   *
   *     using files = await operator.files("web-1");
   *     for await (const data of files.read("logs/access.log")) process.stdout.write(data);
   */
  async files(id: string, options: ReadOptions = {}): Promise<TaskFiles> {
    checkOptions("OperatorClient.files", options, keys.READ);
    return openTaskFiles(this.connection, await this.task(id, pickOptions(optionsOf(options), keys.READ)), options);
  }

  /**
   * Which sources may reach private ports.
   * With `waitsForChange`, the leader may delay its answer for up to 3 s while the digest is `knownDigest`.
   */
  async hostAccess(
    options: ReadOptions & { readonly knownDigest?: number | undefined; readonly waitsForChange?: boolean | undefined } = {},
  ): Promise<HostAccessView> {
    checkOptions("OperatorClient.hostAccess", options, keys.HOST_ACCESS);
    const { knownDigest, waitsForChange, ...rest } = options;
    return this.connection.query({ $case: "getHostAccess", value: { knownDigest, waitsForChange } }, "hostAccess", rest);
  }

  /** Finds the API of the framework with this name. Rejects with "not_found". The leader may delay an answer that equals `waitsWhile` for up to 3 s. */
  findFramework(name: string, options: ReadOptions & { readonly waitsWhile?: FrameworkAddress | undefined } = {}): Promise<FrameworkAddress> {
    checkOptions("OperatorClient.findFramework", options, keys.FIND_FRAMEWORK);
    const value = { name: stringOf("name", name), waitsWhile: options?.waitsWhile };
    return this.connection.query({ $case: "findFramework", value }, "frameworkAddress", options);
  }
}

/** All rows, page by page. */
async function pages<T>(ask: (after: string | undefined) => Promise<{ rows: T[]; next: string | undefined }>): Promise<T[]> {
  const all: T[][] = [];
  let after: string | undefined;
  do {
    const { rows, next } = await ask(after);
    all.push(rows);
    after = next;
  } while (after !== undefined);
  return all.flat();
}

/** The largest page that a master sends. */
const SEARCH_PAGE = 200;

/** A master that does not know queries pages by the request's own `after`, so callers set that, too. */
async function* searchPages<T>(
  given: Partial<ListQuery>,
  fetch: (query: ListQuery) => Promise<{ rows: T[]; next: string | undefined }>,
): AsyncGenerator<T[], undefined> {
  let after: string | undefined;
  do {
    const { rows, next } = await fetch(ListQuery.fromPartial({ limit: SEARCH_PAGE, ...given, after }));
    yield rows;
    after = next;
  } while (after !== undefined);
}
