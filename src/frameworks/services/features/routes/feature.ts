/** Connects routes to the core: their admission, the routing table, the waits for ingresses, and certificates. */
import { MesarchError } from "../../../../sdk/index.ts";
import { mapInSteps } from "../../../common/steps.ts";
import type { Feature, SecretChange } from "../../machine/feature.ts";
import { parseTaskId } from "../../machine/instances/task-ids.ts";
import { keys, parseRecord } from "../../machine/records.ts";
import type { State } from "../../machine/state.ts";
import { pruneCertificates, rememberCertificate } from "./machine/acme-orders.ts";
import { RouteAdmission } from "./machine/admission.ts";
import { checkRouteTransfer, indexRoutes } from "./machine/claims.ts";
import { isAppliedEverywhere, isAwaitingIngresses, mayBeInIngress } from "./machine/ingresses.ts";
import { loadIngresses, reviewIngresses } from "./machine/known-ingresses.ts";
import { noteKeptRoutes } from "./machine/leftovers.ts";
import { holdsPasswords, requirePasswords } from "./machine/password-files.ts";
import { releasedAfter } from "./machine/released-routes.ts";
import { checkRepeatedCalls } from "./machine/repeated-calls.ts";
import { acmeCounts, routeViews } from "./machine/route-views.ts";
import type { AcmeRecord, CertificateRecord, GrantRecord, IngressesRecord, OrderBudgetRecord, StandbyRecord } from "./machine/routing-records.ts";
import { RoutingState } from "./machine/routing-state.ts";
import { requireCertificate, requireChain } from "./machine/secret-certificates.ts";
import { keepIfNeeded, rememberStandby, reviewStandbys, servedCertificate } from "./machine/standbys.ts";
import { loadTraceKey, publishLostHosts, TRACING_PREFIX } from "./machine/tracing.ts";

export const routes: Feature = {
  loaders: {
    "ingresses/": (state, value) => {
      loadIngresses(state, parseRecord<IngressesRecord>(value), value.length);
      return "";
    },
    "grant/": (state, value) => {
      const record = parseRecord<GrantRecord>(value);
      state.of(RoutingState).grants.set(record.target, record);
      return "";
    },
    "acme/": (state, value) => {
      state.of(RoutingState).acme = parseRecord<AcmeRecord>(value);
      return "";
    },
    "certificate/": (state, value) => {
      rememberCertificate(state, parseRecord<CertificateRecord>(value));
      return "";
    },
    "standby/": (state, value) => {
      const record = parseRecord<StandbyRecord>(value);
      rememberStandby(state, record);
      return record.principal;
    },
    [TRACING_PREFIX]: loadTraceKey,
    "orders/": (state, value) => {
      const record = parseRecord<OrderBudgetRecord>(value);
      state.of(RoutingState).orderBudgets.set(record.principal, record);
      return "";
    },
  },
  deadlines: { standby: reviewStandbys },
  finishLoading(state) {
    state.of(RoutingState).known.hadRoutes = state.services.values().some(({ wasRouted }) => wasRouted);
  },
  finishStep(state) {
    pruneCertificates(state);
    publishLostHosts(state);
    return reviewIngresses(state);
  },

  *admit(state, edits, { options, ownerOf, warnings }) {
    const admission = new RouteAdmission(state, edits, options);
    const admitted = yield* mapInSteps(edits, (edit) => ({ ...edit, app: edit.app && admission.admit(edit.app, ownerOf(edit.id)) }));
    warnings.push(...admission.warnings, ...(yield* mapInSteps(edits, (edit) => checkRepeatedCalls(state, edit))).flat());
    return admitted;
  },
  deploymentFields: (state, service, change, { rollbackTo, author }) => ({ released: releasedAfter(state, service, change, rollbackTo, author) }),
  prepareSecret,
  checkTransfer: checkRouteTransfer,
  secretChanged(state, key) {
    const { servicesByPasswords, log } = state.of(RoutingState);
    reviewStandbys(state, key);
    for (const id of servicesByPasswords.get(key)) log.record("services", id);
  },
  routesOn: (state, host) => state.of(RoutingState).names.get(host)?.claims ?? [],

  serviceChanged: indexRoutes,
  backendsChanged(state, id) {
    const { claimsByService, log } = state.of(RoutingState);
    if (claimsByService.has(id)) log.record("services", id);
    if (state.orphans.survivingServices.has(id)) log.record("survivors", id);
  },

  mayBeInEarlierTable(state, { service, record }) {
    const isOfEarlierTerm = record.startedAt !== undefined && !parseTaskId(record.taskId).uuid.startsWith(state.settings.idPrefix);
    return service.wasRouted === true && isOfEarlierTerm && !isAppliedEverywhere(state, 0);
  },
  beginDrain(state, { taskId, serviceId }) {
    const isRouted = state.services.get(serviceId)?.wasRouted === true || state.orphans.survivingServices.has(serviceId);
    const { revision } = state.of(RoutingState).log;
    return () => isRouted && isAwaitingIngresses(state, taskId, revision);
  },
  beginHold(state, hold) {
    const { revision } = state.of(RoutingState).log;
    return () => hold.isRouted && mayBeInIngress(state, hold, revision);
  },
  reviewOrphans: (state, orphans) => !noteKeptRoutes(state, orphans),
  restoreAccepted: (state, lineage) => state.of(RoutingState).log.record("acceptedLineages", lineage),

  view: (state, { record }) => ({ routes: routeViews(state, record.id) }),
  counts: (state) => Object.entries(acmeCounts(state)).map(([stage, count]) => ["certificate", stage, count]),
};

function prepareSecret(state: State, { principal, name, value, allowsBareCertificate }: SecretChange): () => void {
  const { hostsBySecret, log } = state.of(RoutingState);
  const hosts = [...hostsBySecret.get(keys.secret(principal, name))];
  for (const host of hosts) {
    if (value !== undefined) requireCertificate(name, value, host);
    else throw new MesarchError("conflict", `the secret is the certificate of ${host}`, { remedy: "Change or remove that route first." });
  }
  const stored = state.secrets.get(principal)?.get(name);
  if (value !== undefined && hosts.length > 0 && (stored === undefined || Buffer.compare(stored, value) !== 0))
    requireChain(name, value, allowsBareCertificate === true ? undefined : stored);
  if (value !== undefined && holdsPasswords(state, principal, name)) requirePasswords(name, value);
  const previous = hosts.map((host) => [host, servedCertificate(state, host)] as const);
  return () => {
    for (const host of hosts) log.record("certificates", host);
    for (const [host, certificate] of previous) keepIfNeeded(state, host, certificate);
  };
}
