/** How the web UI asks a standby master to run a drill, and watches it. */
import type { DrillReport } from "../drill-report.ts";

/** POST `{"kind": KIND}` here. The response has one `DrillLine` in JSON on each line. Closing it stops the drill. */
export const DRILL_PATH = "/mesarch/v1/drill";

/** Agents do not accept a browser's token, so `agent-restart` needs the command line. */
export const leaderDrillKinds = ["handover", "crash", "hang"] as const;
export type LeaderDrillKind = (typeof leaderDrillKinds)[number];

/** The last line is a report, or an error if no fault was injected. */
export type DrillLine = { readonly note: string } | { readonly report: DrillReport } | { readonly error: string };

/** A master passes this to the process that runs the drill. It has the caller's credentials, and none of the master's. */
export interface DrillOrder {
  readonly kind: LeaderDrillKind;
  /** The gRPC addresses of the masters. */
  readonly masters: readonly string[];
  /** Absent if the caller is anonymous. */
  readonly caller?: { readonly principal: string; readonly authorization: string } | undefined;
  /** The token for the canaries' framework. Present for a browser session, which cannot create one itself. */
  readonly frameworkToken?: string | undefined;
  /** The CA certificates that vouch for masters and agents. Absent without TLS. */
  readonly ca?: string | undefined;
}
