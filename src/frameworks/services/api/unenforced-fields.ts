/** Refuses a new `allowFrom` or `outbound: false` on a cluster that would not enforce it. Stored definitions keep theirs. */
import { MesarchError } from "../../../sdk/index.ts";
import type { App } from "../definitions/app.ts";
import { hasOwnAddress } from "../definitions/isolation.ts";

/** The fields of isolation that `after` adds. */
export function addedIsolationFields(before: App | undefined, after: App): ("allowFrom" | "outbound")[] {
  if (!hasOwnAddress(after)) return [];
  return (["allowFrom", "outbound"] as const).filter((name) => after[name] !== undefined && before?.[name] === undefined);
}

/** `lacksIsolation` is called only if a definition adds such a field. */
export async function refuseUnenforcedFields(
  apps: readonly App[],
  storedOf: (id: string) => App | undefined,
  lacksIsolation: () => Promise<boolean>,
): Promise<void> {
  // `allowFrom: ["*"]` describes a network without isolation correctly.
  const restrictionsOf = (app: App): string[] =>
    addedIsolationFields(storedOf(app.id), app).filter((name) => name === "outbound" || !app.allowFrom!.includes("*"));
  const app = apps.find((each) => restrictionsOf(each).length > 0);
  if (app === undefined) return;
  const fields = restrictionsOf(app).map((name) => (name === "outbound" ? "outbound: false (in Compose, an internal network)" : name));
  if (!(await lacksIsolation())) return;
  throw new MesarchError("invalid", `${app.id}: ${fields.join(" and ")} would have no effect, because the cluster network is not isolated`, {
    remedy: "An admin can run: mesarch network isolate. To store the definition without that protection, apply it with --before-isolation.",
  });
}
