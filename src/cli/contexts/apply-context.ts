/**
 * Decides which cluster a command connects to. The first of these that is set wins:
 *
 * 1. the flag --context or --masters;
 * 2. the variable MESARCH_CONTEXT or MESARCH_MASTERS;
 * 3. the current context;
 * 4. the masters of the last login, unless another identity is given;
 * 5. the default address.
 *
 * A context applies as a whole, so that its identity never goes to another cluster's masters, nor another identity to its own.
 */
import { existsSync } from "node:fs";
import type { Compiled, Origin } from "../config/compile.ts";
import type { connectionOptions } from "../config/client-options.ts";
import { UsageError } from "../config/usage-error.ts";
import { type Environment, NO_IDENTITY } from "../security/user-identity.ts";
import { contextNamed, identityFileOf, readContexts } from "./context-file.ts";
import { readLoginMasters } from "./login-masters.ts";

type Connection = Compiled<typeof connectionOptions>;

const rankOf = (origin: Origin): number => ["default", "environment", "flag"].findIndex((source) => origin.startsWith(source));

/** Returns a warning if a context or a login sends commands to another cluster than that of `masters`. */
export async function otherClusterWarning(masters: readonly string[], env: Environment): Promise<string | undefined> {
  const contexts = await readContexts(env);
  const selected = contexts.current === undefined ? await readLoginMasters(env) : contextNamed(contexts, contexts.current).masters;
  if (selected === undefined || selected.some((address) => masters.includes(address))) return undefined;
  const source = contexts.current === undefined ? "your last login" : `the context ${contexts.current}`;
  return `warning: ${source} sends commands to ${selected.join(",")}, not to this cluster. In the other terminal, first run:
  export MESARCH_MASTERS=${masters.join(",")}`;
}

/** Fills in `masters` and `identity` from the context that applies. Afterwards `context` is its name, or undefined if none applies. */
export async function applyContext<C extends Connection>(compiled: C, env: Environment): Promise<C> {
  const { values, origins } = compiled;
  const rank = rankOf(origins.context);
  if (rankOf(origins.masters) > rank) return { ...compiled, values: { ...values, context: undefined } };
  if (values.context !== undefined && rankOf(origins.masters) === rank) {
    throw new UsageError(`${origins.context} and ${origins.masters} both name a cluster: remove one of them`);
  }
  const contexts = await readContexts(env);
  const name = values.context ?? contexts.current;
  if (name === undefined) {
    const masters = values.identity === undefined ? await readLoginMasters(env) : undefined;
    return masters === undefined ? compiled : { ...compiled, values: { ...values, masters } };
  }
  const context = contextNamed(contexts, name);
  const file = identityFileOf(env, name, context);
  const own = context.identity !== undefined || existsSync(file) ? file : NO_IDENTITY;
  const identity = values.identity !== undefined && rankOf(origins.identity) >= rank ? values.identity : own;
  return { ...compiled, values: { ...values, context: name, masters: context.masters, identity } };
}
