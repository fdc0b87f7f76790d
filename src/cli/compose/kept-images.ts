/** Finds the services whose `pull_policy` asks not to look for a newer image. */
import type { Draft } from "./draft.ts";
import { resolveId } from "../../frameworks/services/definitions/ids.ts";

const KEEPING_POLICIES: readonly unknown[] = ["missing", "if_not_present", "never"];

/** Returns their ids. Call it when the project has been checked. */
export function keptImagesOf(groupId: string, drafts: readonly Draft[], apps: readonly Readonly<Record<string, unknown>>[]): string[] {
  return drafts.flatMap(({ keys }, index) =>
    KEEPING_POLICIES.includes(keys.get("pull_policy")?.string()) ? [resolveId(String(apps[index]!["id"]), groupId)] : [],
  );
}
