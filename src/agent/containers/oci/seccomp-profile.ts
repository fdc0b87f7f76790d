/** Seccomp profiles in Docker's format: the runtime's format, plus conditions on capabilities, the architecture and the kernel. */
import { readFile } from "node:fs/promises";
import { MesarchError } from "../../../util/base/errors.ts";
import { fileTrouble } from "../../../util/base/file-errors.ts";
import { accept, type Checked, refuse } from "../../../core/model/checked.ts";
import { isKernelAtLeast } from "./read-only-mounts.ts";

interface Condition {
  readonly caps?: readonly string[];
  /** By Go's names, such as amd64. */
  readonly arches?: readonly string[];
  readonly minKernel?: string;
}

export interface SeccompRule {
  readonly names?: readonly string[];
  /** The older form of `names`. */
  readonly name?: string;
  readonly action: string;
  readonly errnoRet?: number;
  readonly args?: readonly { readonly index: number; readonly value: number; readonly valueTwo?: number; readonly op: string }[];
  /** The rule applies if all of these hold. */
  readonly includes?: Condition;
  /** The rule does not apply if any of these holds. */
  readonly excludes?: Condition;
}

export interface SeccompProfile {
  readonly defaultAction: string;
  readonly defaultErrnoRet?: number;
  readonly architectures?: readonly string[];
  readonly archMap?: readonly { readonly architecture: string; readonly subArchitectures?: readonly string[] }[];
  readonly flags?: readonly string[];
  readonly syscalls?: readonly SeccompRule[];
}

export interface SeccompTarget {
  /** The bounding set of the container. */
  readonly capabilities: ReadonlySet<string>;
  /** As in `process.arch`. */
  readonly architecture: string;
  readonly kernel: string;
}

/** The names that Go and libseccomp have for Node's architectures. */
const ARCHITECTURES: Readonly<Record<string, readonly [go: string, seccomp: string]>> = {
  arm: ["arm", "SCMP_ARCH_ARM"],
  arm64: ["arm64", "SCMP_ARCH_AARCH64"],
  ppc64: ["ppc64le", "SCMP_ARCH_PPC64LE"],
  riscv64: ["riscv64", "SCMP_ARCH_RISCV64"],
  s390x: ["s390x", "SCMP_ARCH_S390X"],
  x64: ["amd64", "SCMP_ARCH_X86_64"],
};

/** Returns the `linux.seccomp` of the runtime's configuration. */
export function resolveProfile(profile: SeccompProfile, { capabilities, architecture, kernel }: SeccompTarget): object {
  const { defaultAction, defaultErrnoRet, archMap, flags = [], syscalls = [] } = profile;
  const [goName, native] = ARCHITECTURES[architecture] ?? [architecture];
  const outcomes = ({ caps = [], arches = [], minKernel }: Condition = {}): boolean[] => [
    ...caps.map((name) => capabilities.has(name)),
    ...(arches.length === 0 ? [] : [arches.includes(goName)]),
    ...(minKernel ? [isKernelAtLeast(minKernel, kernel)] : []),
  ];
  const mapped = archMap?.find((entry) => entry.architecture === native);
  return {
    defaultAction,
    defaultErrnoRet,
    architectures: mapped === undefined ? (profile.architectures ?? []) : [mapped.architecture, ...(mapped.subArchitectures ?? [])],
    ...(flags.length > 0 && { flags }),
    syscalls: syscalls
      .filter(({ includes, excludes }) => !outcomes(includes).includes(false) && !outcomes(excludes).includes(true))
      .map(({ names = [], name, action, errnoRet, args }) => ({ names: name ? [name, ...names] : names, action, errnoRet, args })),
  };
}

type Check = (value: unknown) => boolean;

const isText: Check = (value) => typeof value === "string";
const isNumber: Check = (value) => Number.isInteger(value) && (value as number) >= 0;
/** SCMP_ACT_NOTIFY is missing: it would make the runtime connect to a socket that the profile names. */
const isAction: Check = (value) => typeof value === "string" && /^SCMP_ACT_(?:ALLOW|ERRNO|KILL(?:_PROCESS|_THREAD)?|LOG|TRACE|TRAP)$/.test(value);
const isOperator: Check = (value) => typeof value === "string" && /^SCMP_CMP_(?:EQ|NE|[GL][ET]|MASKED_EQ)$/.test(value);

function optional(check: Check): Check {
  return (value) => value === undefined || check(value);
}

function listOf(check: Check): Check {
  return optional((value) => Array.isArray(value) && value.every(check));
}

function objectOf(fields: Readonly<Record<string, Check>>): Check {
  return (value) =>
    typeof value === "object" && value !== null && Object.entries(fields).every(([name, check]) => check((value as Record<string, unknown>)[name]));
}

const isCondition = optional(objectOf({ caps: listOf(isText), arches: listOf(isText), minKernel: optional(isText) }));
const FIELDS: Readonly<Record<keyof SeccompProfile, Check>> = {
  defaultAction: isAction,
  defaultErrnoRet: optional(isNumber),
  architectures: listOf(isText),
  archMap: listOf(objectOf({ architecture: isText, subArchitectures: listOf(isText) })),
  flags: listOf(isText),
  syscalls: listOf(
    objectOf({
      names: listOf(isText),
      name: optional(isText),
      action: isAction,
      errnoRet: optional(isNumber),
      args: listOf(objectOf({ index: isNumber, value: isNumber, valueTwo: optional(isNumber), op: isOperator })),
      includes: isCondition,
      excludes: isCondition,
    }),
  ),
};

/** The error quotes nothing of the text. */
export function parseSeccompProfile(text: string): Checked<SeccompProfile> {
  let profile: unknown;
  try {
    // Go writes null for an empty list.
    profile = JSON.parse(text, (_, value: unknown) => value ?? undefined);
  } catch {
    return refuse("it is not JSON");
  }
  const [invalid] = Object.entries(FIELDS).find(([name, check]) => !objectOf({ [name]: check })(profile)) ?? [];
  return invalid === undefined ? accept(profile as SeccompProfile) : refuse(`its ${invalid} is missing, invalid or not supported`);
}

/** Reads the profile that an operator has named. Rejects with `invalid`. */
export async function readSeccompProfile(path: string): Promise<SeccompProfile> {
  const profile = await readFile(path, "utf8").then(parseSeccompProfile, (error: unknown) => refuse(fileTrouble(error)));
  if (profile.ok) return profile.value;
  throw new MesarchError("invalid", `the seccomp profile ${path} cannot be used: ${profile.error}`, {
    remedy: "Give --seccomp-profile a JSON file in Docker's format, or omit the option.",
  });
}
