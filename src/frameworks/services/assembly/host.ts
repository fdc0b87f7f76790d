/** Runs one instance of the services framework: the common host, with the services' API and a DNS server. */
import { GROUP_TABLES_PATH } from "../../../core/model/network/group-table.ts";
import { hostPort, isLoopback, parseHostPort } from "../../../core/model/network/host-port.ts";
import type { OutputStream } from "../../../core/model/last-output.ts";
import { NETWORK_POLICIES_PATH } from "../../../core/model/network/network-policy.ts";
import { problemOf } from "../../../core/model/problems/problem.ts";
import { channelCondition } from "../../../core/model/problems/workloads.ts";
import { DNS_SERVER_LABEL } from "../../../core/model/network/service-dns.ts";
import { ApiClient, MesarchError, OperatorClient, type ReadOptions, type Status, systemClock, type TaskView } from "../../../sdk/index.ts";
import { withDeadline } from "../../../util/async/abort.ts";
import type { Framework } from "../../common/framework.ts";
import { hostFramework, type HostOptions } from "../../common/host.ts";
import { readOutputEnd } from "../../common/output-end.ts";
import { INQUIRY_PATH } from "../../routing/failed-requests.ts";
import { FEED_PATH } from "../../routing/feed.ts";
import { startIssuer } from "../features/routes/acme/issuer.ts";
import { startAlerts } from "../features/notifications/alerts/start.ts";
import { groupTables } from "../features/names/agent-endpoint.ts";
import { policiesForAgent } from "../features/isolation/agent-endpoint.ts";
import { TagResolver } from "../features/images/tag-resolver.ts";
import { handleRequest } from "./endpoints.ts";
import { features } from "./features.ts";
import { runAutoscaler } from "../features/autoscale/autoscaler.ts";
import { Forecaster } from "../features/capacity/forecaster.ts";
import { ActiveClient } from "../features/names/dns/active-client.ts";
import { AllowedClients } from "../features/names/dns/allowed-clients.ts";
import { type AnswerPage, ANSWERS_PATH, ANSWERS_POLL_MS } from "../features/names/dns/answer-log.ts";
import { resolve, type Zones } from "../features/names/dns/answers.ts";
import { Discovery } from "../features/names/dns/discovery.ts";
import { serveDns } from "../features/names/dns/server.ts";
import { type NameEntry, ServiceNames } from "../features/names/dns/service-names.ts";
import { HostAccessFollower } from "../features/names/dns/host-access.ts";
import { ImageStore, type ImageStoreOptions } from "../features/images/image-store.ts";
import { JobImages } from "../features/images/job-images.ts";
import { POLL_MS, SYNC_PATH } from "../features/images/standby.ts";
import { inquiryEndpoint } from "../features/requests/endpoints.ts";
import { liveIngresses } from "../features/routes/machine/ingresses.ts";
import { measureServices } from "../metrics.ts";
import { runHeartbeats } from "../features/notifications/channels/heartbeat.ts";
import { StoredChannels } from "../features/notifications/channels/stored-channels.ts";
import { routingProblems } from "../features/routes/problems.ts";
import { Services, servicesInfo } from "../services.ts";
import { exportSpans } from "../features/traces/exporter.ts";
import { UsageStore } from "../features/usage/usage-store.ts";
import { ClockWatch } from "./clock-watch.ts";
import { followHomes } from "./follow-homes.ts";
import { jobsUsingSecret } from "./jobs-using-secret.ts";
import { followLinks } from "./follow-links.ts";

export interface ServicesHostOptions {
  /** The port of the DNS server; 0 switches it off. */
  readonly port: number;
  readonly domains: readonly string[];
  readonly volumeRetentionMs: number;
  readonly images: Pick<ImageStoreOptions, "directory" | "bytesPerOwner">;
  readonly usageFile: string | undefined;
}

interface CurrentTerm {
  /** Set while this instance is the active one. */
  services: Services | undefined;
  /** Set while the masters let every source reach the ports of tasks. */
  isUnrestricted?: boolean;
}

/** Resolvers give up after a few seconds. */
const LOOKUP_TIMEOUT_MS = 3_000;

export async function hostServices(options: HostOptions, settings: ServicesHostOptions): Promise<void> {
  const { port, domains } = settings;
  const { masters, mastersFile, identity, ip } = options;
  using operator = new OperatorClient({ masters, mastersFile, identity });
  const active = new ActiveClient(
    operator,
    (finder) => new ApiClient({ name: servicesInfo.name, operator: finder, identity, timeoutMs: LOOKUP_TIMEOUT_MS }),
  );
  const discovery = new Discovery((name) => active.get<NameEntry>(`/mesarch/v1/discovery/${name}`));
  const peers = new ApiClient({ name: servicesInfo.name, operator, identity, timeoutMs: 2 * POLL_MS });
  const cron = new ApiClient({ name: "cron", operator, identity, timeoutMs: LOOKUP_TIMEOUT_MS });
  const fetchAnswers = async (cursor: string, signal: AbortSignal): Promise<AnswerPage> => {
    using deadline = withDeadline(signal, ANSWERS_POLL_MS + LOOKUP_TIMEOUT_MS);
    const { body } = await peers.call({ path: `${ANSWERS_PATH}?after=${cursor}&wait=true`, reusesConnection: true, signal: deadline.signal });
    return body as AnswerPage;
  };
  using _copying = port === 0 ? undefined : discovery.copyAnswers(fetchAnswers);
  const zones: Zones = { domains, server: options.advertiseHost, lookUp: (name) => discovery.lookUp(name) };
  const clients = new AllowedClients();
  const allows = (client: string): boolean => clients.allows(client);
  using _dns =
    port === 0
      ? undefined
      : await serveDns({ ip, port, advertiseHost: options.advertiseHost, allows, resolve: (question) => resolve(question, zones) });
  const current: CurrentTerm = { services: undefined };
  using _access = new HostAccessFollower({
    operator,
    clock: systemClock,
    knownHosts: () => [options.advertiseHost, ...(current.services?.machine.read(liveIngresses) ?? []).map(({ host }) => host)],
    setSources: (sources) => {
      clients.set(sources);
      current.isUnrestricted = sources === "all";
    },
    onError: (error) => options.reporting.log.warn("cannot update the list of the cluster's hosts; the last one stays in effect", { error }),
  });
  await using images = await ImageStore.open({
    ...settings.images,
    host: options.advertiseHost,
    principal: options.principal,
    needsImage: (agent, wanted, signal) => operator.agentNeedsImage(agent, wanted, { signal }),
    log: options.reporting.log,
    clock: systemClock,
    peers,
  });
  await using usage = new UsageStore({
    file: settings.usageFile,
    peers,
    findAgentPrincipal: (agentId) => findAgentPrincipal(operator, agentId),
    clock: systemClock,
    log: options.reporting.log,
  });
  const onListening = (url: string): void => {
    images.standBy(url);
    usage.standBy(url);
    options.onListening?.(url);
  };
  const onTakeover = (url: string): void => active.followTakeover(url, options.principal);
  const framework = servicesFramework(discovery, current, operator, images, usage, settings, cron);
  const announcement = port === 0 ? undefined : { [DNS_SERVER_LABEL]: [hostPort(options.advertiseHost, port), ...domains].join(" ") };
  await hostFramework({ ...framework, labels: { ...framework.labels, ...announcement } }, { ...options, onListening, onTakeover });
}

export function servicesFramework(
  discovery: Discovery,
  current: CurrentTerm,
  operator: OperatorClient,
  images: ImageStore,
  usageStore: UsageStore,
  { port: dnsPort, domains, volumeRetentionMs }: ServicesHostOptions,
  cron: ApiClient,
): Framework {
  const clockWatch = new ClockWatch(systemClock);
  return {
    ...servicesInfo,
    agentEndpoints: [
      images.agentEndpoint,
      usageStore.agentEndpoint,
      { path: GROUP_TABLES_PATH, handle: (request) => groupTables(current.services, request) },
      { path: NETWORK_POLICIES_PATH, handle: (request) => policiesForAgent(current.services, request) },
    ],
    peerEndpoints: [...images.peerEndpoints, ...usageStore.peerEndpoints, inquiryEndpoint(() => current.services)],
    longPolls: [FEED_PATH, INQUIRY_PATH, ANSWERS_PATH, SYNC_PATH],
    acceptsDeployers: true,
    async start(term, { log, count, principal, url, cluster, exportFailure, spans }) {
      const { signal, session } = term;
      void clockWatch.watch(term, log);
      const dnsServer = dnsPort === 0 ? undefined : `${new URL(url).hostname}:${dnsPort}`;
      const dnsDomain = dnsPort === 0 ? undefined : domains[0];
      const findTask = (taskId: string): Promise<TaskView> => operator.task(taskId, { signal });
      const settings = { dnsServer, dnsDomain, volumeRetentionMs, exportsSpans: spans.isEnabled, imageWarning: images.warningFor.bind(images) };
      const isAccessRestricted = (): boolean => current.isUnrestricted !== true;
      const clusterId = async (): Promise<string> => (await operator.status({ allowStale: true, signal })).clusterId;
      const [channels, jobImages, services] = await Promise.all([
        StoredChannels.load(term, { log, clock: systemClock, clusterId, isEtcdFull: () => isEtcdFull(operator, signal) }),
        JobImages.load({
          store: term.store,
          clock: systemClock,
          findCron: () => findCron(operator, { signal, timeoutMs: LOOKUP_TIMEOUT_MS }),
          isEtcdFull: () => isEtcdFull(operator, signal),
        }),
        Services.start(term, { features, log, count, principal, findTask, settings: { ...settings, isAccessRestricted } }),
      ]);
      const usage = usageStore.lead(url, services, signal);
      const names = new ServiceNames(services);
      if (!signal.aborted) discovery.names = names;
      if (!signal.aborted) current.services = services;
      signal.addEventListener("abort", () => (current.services = undefined), { once: true });
      services.subscribe(({ change }) => {
        if (change === "silence" || change === "primary") discovery.invalidate();
      });
      signal.addEventListener("abort", () => (discovery.names = undefined), { once: true });
      startIssuer(services.machine, log, signal);
      void runAutoscaler({ machine: services.machine, load: usage, cluster, log, signal });
      void new Forecaster({ machine: services.machine, cluster, operator, log, signal }).run();
      if (cluster !== undefined) void followHomes(services.machine, cluster, signal);
      void followLinks(services.machine, operator, signal);
      void exportSpans(services.machine, spans, signal);
      void runHeartbeats(term, channels, systemClock);
      const context = {
        services,
        channels,
        jobReports: startAlerts(term, { services, channels, operator, log, clock: systemClock }),
        names,
        uploads: images.lead(url, services, jobImages, signal),
        usage,
        cluster,
        exportFailure,
        tags: new TagResolver(operator, systemClock),
        url,
        principal,
        signal,
        frameworkId: session.frameworkId,
        readOutput: (taskId: string, stream: OutputStream) => readOutputEnd(operator, taskId, stream),
        isIsolated: () => isNetworkIsolated(operator),
        lacksIsolation: () => lacksIsolation(operator),
        cronPrincipal: async (): Promise<string | undefined> => (await findCron(operator))?.principal,
        jobsUsingSecret: async (owner: string, name: string): Promise<string[]> =>
          (await findCron(operator)) === undefined ? [] : jobsUsingSecret(cron, owner, name),
      };
      return {
        done: services.done,
        counts: () => services.queries.counts(),
        measure: () =>
          measureServices(services.queries, [...services.machine.read(routingProblems), ...channels.warnings().map(channelCondition).map(problemOf)]),
        handle: (request, trace) => handleRequest({ ...context, trace }, request),
      };
    },
  };
}

async function isNetworkIsolated(operator: OperatorClient): Promise<boolean> {
  const status = await operator.status({ timeoutMs: LOOKUP_TIMEOUT_MS }).catch(() => undefined);
  return status?.network?.settings?.isIsolated === true;
}

/** A cluster on loopback, such as that of `mesarch dev`, cannot be isolated, and must run the files that are meant for production. */
async function lacksIsolation(operator: OperatorClient): Promise<boolean> {
  const { network, leaderAddress } = await operator.status({ timeoutMs: LOOKUP_TIMEOUT_MS });
  return network?.settings?.isIsolated !== true && !isLoopback(parseHostPort(leaderAddress)?.host ?? "");
}

async function isEtcdFull(operator: OperatorClient, signal: AbortSignal): Promise<boolean> {
  const { answer } = await operator.call({ $case: "getStatus", value: { overview: true } }, { signal, timeoutMs: LOOKUP_TIMEOUT_MS });
  return (answer!.value as Status).overview?.warnings.some(({ kind }) => kind === "storeFull") === true;
}

async function findAgentPrincipal(operator: OperatorClient, id: string): Promise<string | undefined> {
  const { value: [agent] = [] } = await operator.searchAgents({ id }, { timeoutMs: LOOKUP_TIMEOUT_MS }).next();
  if (agent === undefined) throw new MesarchError("not_found", `there is no agent ${id}`);
  return agent.record?.principal || undefined;
}

/** For an authenticated caller, the masters find only a framework whose name `--trusted-frameworks` binds to its principal. */
async function findCron(operator: OperatorClient, options?: ReadOptions): Promise<{ principal: string; isConnected: boolean } | undefined> {
  try {
    return await operator.findFramework("cron", options);
  } catch (error) {
    if (error instanceof MesarchError && error.code === "not_found") return undefined;
    throw error;
  }
}
