/** Reads the parameters and bodies of requests. */
import { type ApiRequest, MesarchError } from "../../../sdk/index.ts";
import { Field } from "../../common/documents/field.ts";
import { parseDocumentInSteps } from "../../common/documents/parse.ts";
import { inTurns } from "../../common/turns.ts";
import type { ChangeOptions } from "../views.ts";

/** Python clients send `True` and `False`. */
export function flag({ query }: ApiRequest, name: string, absent: boolean = false): boolean {
  const text = query.get(name)?.toLowerCase();
  if (text === undefined) return absent;
  if (text !== "true" && text !== "false") throw new MesarchError("invalid", `the parameter ${name} must be true or false`);
  return text === "true";
}

export function changeOptions(request: ApiRequest): ChangeOptions {
  // An invalid value must be refused before the change, although only its report needs the parameter.
  flag(request, "showSecrets");
  const isBeforeIsolation = flag(request, "beforeIsolation");
  return { force: flag(request, "force"), dryRun: flag(request, "dryRun"), requestId: requestIdIn(request.query), isBeforeIsolation };
}

export function requestIdIn(query: URLSearchParams): string | undefined {
  return query.get("requestId")?.slice(0, 64) || undefined;
}

export async function bodyOf({ body }: ApiRequest): Promise<Field> {
  return new Field(await inTurns(parseDocumentInSteps(body)));
}

/** The values of `embed` without their prefixes, so that `app.tasks`, `apps.tasks` and `group.apps.tasks` are all `tasks`. */
export function embedded({ query }: ApiRequest, defaults: readonly string[]): ReadonlySet<string> {
  const given = query.getAll("embed").flatMap((value) => value.split(","));
  return new Set([...defaults, ...given.map((value) => value.slice(value.lastIndexOf(".") + 1))]);
}
