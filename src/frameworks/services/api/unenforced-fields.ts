/** Refuses a new `allowFrom` or `outbound: false` on a cluster that would not enforce it. Stored definitions keep theirs. */
import { MesarchError } from "../../../sdk/index.ts";
import type { App } from "../definitions/app.ts";
import { hasOwnAddress } from "../definitions/isolation.ts";

/** The fields of isolation that `after` adds. */
export function addedIsolationFields(before: App | undefined, after: App): ("allowFrom" | "outbound")[] {
  if (!hasOwnAddress(after)) return [];
  return (["allowFrom", "outbound"] as const).filter((name) => restricts(after, name) && !restricts(before, name));
}

/** `allowFrom: ["*"]` describes a network without isolation correctly. */
function restricts(app: App | undefined, name: "allowFrom" | "outbound"): boolean {
  return app?.[name] !== undefined && (name === "outbound" || !app.allowFrom!.includes("*"));
}

/** `lacksIsolation` is called only if a definition adds such a field. */
export async function refuseUnenforcedFields(
  apps: readonly App[],
  storedOf: (id: string) => App | undefined,
  lacksIsolation: () => Promise<boolean>,
): Promise<void> {
  const restrictionsOf = (app: App): string[] => addedIsolationFields(storedOf(app.id), app);
  const app = apps.find((each) => restrictionsOf(each).length > 0);
  if (app === undefined) return;
  const fields = restrictionsOf(app).map((name) => (name === "outbound" ? "outbound: false (in Compose, an internal network)" : name));
  if (!(await lacksIsolation())) return;
  throw new MesarchError("invalid", `${app.id}: ${fields.join(" and ")} would have no effect, because the cluster network is not isolated`, {
    remedy: "An admin can run: mesarch network isolate. To store the definition without that protection, apply it with --before-isolation.",
  });
}
