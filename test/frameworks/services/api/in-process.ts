/** The API of the services framework without a server or masters. */
import { EventEmitter, on } from "node:events";
import type { ExecutionContext } from "ava";
import { inOneStep } from "../../../../src/frameworks/common/steps.ts";
import { handleRequest } from "../../../../src/frameworks/services/assembly/endpoints.ts";
import { features } from "../../../../src/frameworks/services/assembly/features.ts";
import { ServiceNames } from "../../../../src/frameworks/services/features/names/dns/service-names.ts";
import { Services } from "../../../../src/frameworks/services/services.ts";
import { MemoryStore, MesarchError, type User } from "../../../../src/sdk/index.ts";

/** The permissions of these principals on the services of others. Any other principal is a tenant. */
const RIGHTS = { admin: ["view", "stop", "change", "readSecrets"], editor: ["view", "stop", "change"], operator: ["view", "stop"], viewer: ["view"] };

/** Stands in for `ServiceNames` where no names clash. */
export const FREE_NAMES = { checkFree: () => inOneStep(() => {}), warningsOf: () => inOneStep(() => []) };

/** The principal `ci` has a deploy token for the admin's /shop, so the masters deny it everything. */
export function userOf(principal: string): User {
  if (principal === "ci")
    return { ...userOf("nobody"), principal, project: { id: "/shop", owner: "admin" }, authorizeLaunch: async () => ({ principal }) };
  const may = (action, { owner }) => owner.principal === principal || (RIGHTS[principal] ?? []).includes(action === "launch" ? "view" : action);
  return {
    principal,
    may: async (action, targets) => targets.map((target) => may(action, target)),
    mayViewRoles: async (roles) => roles.map((role) => role === principal || principal in RIGHTS),
    require: async (action, target) => {
      if (!may(action, target)) throw new MesarchError("refused", `${principal} may not ${action} tasks of this user (${target.user})`);
    },
    authorizeLaunch: async () => ({ principal }),
  };
}

/** `route` is a method and a path, such as "GET /v2/apps". */
export function send(context, route: string, body?: unknown, principal: string = "admin", headers: object = {}) {
  const [method, target] = route.split(" ");
  const { pathname: path, searchParams: query } = new URL(target, "http://localhost");
  const content = Buffer.from(JSON.stringify(body) ?? "");
  return handleRequest(context, { method, path, query, headers, body: content, address: "", user: userOf(principal), signal: context.signal });
}

export function clientOf(context) {
  return async (route: string, body?: unknown, principal?: string, headers?: object): Promise<any> => {
    try {
      const response = await send(context, route, body, principal, headers);
      return JSON.parse((await Array.fromAsync(response.body ?? "null")).join(""));
    } catch (error) {
      if (!(error instanceof MesarchError)) throw error;
      return { code: error.code, message: error.message, remedy: error.remedy };
    }
  };
}

/** The framework gets no offers, so a deployment with instances stays open. */
export async function startApi(t: ExecutionContext, options: object = {}, store = new MemoryStore()) {
  const term = new AbortController();
  const { signal } = term;
  t.teardown(() => term.abort());
  const calls = ["revive", "suppress", "reconcile", "update"].map((name) => [name, async () => {}]);
  const session = { leader: {}, events: on(new EventEmitter(), "event", { signal }), ...Object.fromEntries(calls) };
  const services = await Services.start({ number: 1, generation: 0, session, store, signal }, { features, log: { warn: () => {} }, ...options });
  const context = { services, names: new ServiceNames(services), url: "http://localhost", signal };
  const call = clientOf(context);
  const succeed = async (route: string, body?: unknown, principal?: string) => {
    const result = await call(route, body, principal);
    t.is(result?.message, undefined, route);
    return result;
  };
  return { call, succeed, context, session, queries: services.queries };
}

export const idle = (id: string, fields: object = {}) => ({ id, cmd: "serve", instances: 0, ...fields });
