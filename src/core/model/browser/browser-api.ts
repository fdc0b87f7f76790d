/** The paths and JSON documents that masters serve to the web UI. docs/monitor/ui.md describes them. */
import type { ErrorCode } from "../../../util/base/errors.ts";
import type { OperatorEvent } from "../../../wire/gen/mesarch/v1/operator.ts";
import type { EpochId } from "../../../wire/gen/mesarch/v1/registry.ts";

export const UI_PATH = "/ui/";
export const ASSETS_PATH = "/ui/assets/";
export const OPERATOR_PATH = "/mesarch/v1/operator";
export const SESSION_PATH = "/mesarch/v1/session";
/** A login link ends with this fragment and its code. Browsers do not send a fragment, so no proxy logs it. */
export const LOGIN_FRAGMENT = "#login=";
/** A session is not renewed for longer than this after the login. */
export const SESSION_LIFE_MS: number = 12 * 3_600_000;

/** A message as it arrives in JSON: bytes are base64, and the 64-bit integers of Mesos are decimal strings. */
export type Json<T> = T extends Uint8Array | bigint ? string : T extends object ? { [K in keyof T]: Json<T[K]> } : T;

export interface ErrorBody {
  readonly code: ErrorCode;
  readonly message: string;
  readonly remedy?: string | undefined;
}

export interface MasterOrigin {
  readonly name: string;
  readonly origin: string;
}

export interface SessionInfo {
  readonly master: string;
  readonly login: "none" | "optional" | "required";
  readonly hasPasswords: boolean;
  /** Absent if the caller is not authenticated. */
  readonly caller?: { readonly principal: string; readonly kind: string; readonly holder?: string } | undefined;
  /** By the name of the action. With "some", it depends on the object. This is a hint for the page: every call is authorized again. */
  readonly may: Readonly<Record<string, "all" | "some">>;
  /** The remaining fields are empty for a caller that may not see the cluster. */
  readonly clusterId: string;
  readonly leader: string;
  readonly masters: readonly MasterOrigin[];
  readonly allowsDrills: boolean;
}

export interface SessionToken {
  readonly token: string;
  /** How much longer the token is valid. Absent for the JWT of another issuer, which is returned as it is and cannot be renewed. */
  readonly lifeMs?: number | undefined;
}

export const CHANGE_KINDS = ["task", "agent", "framework", "leader", "quota", "operation"] as const;
export type ChangeKind = (typeof CHANGE_KINDS)[number];

/** One line of the event stream: what has changed since the line before. */
export interface ChangeSummary {
  readonly master: string;
  /** Empty if no leader is known. */
  readonly leader: string;
  /** Why no master is going to lead, if that is known. */
  readonly obstacle?: string | undefined;
  readonly masters: readonly MasterOrigin[];
  readonly epoch: EpochId | undefined;
  readonly revision: number;
  /** This master is a standby. It has no events, and reports every kind as changed when its revision rises. */
  readonly stale: boolean;
  readonly changed: readonly ChangeKind[];
  readonly events: readonly OperatorEvent[];
  /** There were more events than are listed, or there may have been. */
  readonly dropped: boolean;
}
