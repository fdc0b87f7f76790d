/** Reads `durability.backup`. */
import { MesarchError } from "../../../sdk/index.ts";
import type { Field } from "../../common/documents/field.ts";
import { foreignDialect, toParsable } from "../../cron/schedules/dialects.ts";
import { isInterval } from "../../cron/schedules/schedule.ts";
import { TimeZone } from "../../cron/schedules/time-zone.ts";
import { type Backup, backupSchedule, KEEP_PERIODS } from "./backup.ts";
import { readImageName } from "./read-container.ts";

const DEFAULT_SCHEDULE = "0 3 * * *";
const DEFAULT_KEEP = { last: 3, daily: 7, weekly: 4, monthly: 6 } as const;
const EXAMPLE = "Write s3:https://HOST/BUCKET, optionally followed by a path.";

export function readBackup(field: Field | undefined): Backup | undefined {
  return field?.object((fields) => {
    const timeZone = readTimeZone(fields.nonEmpty("timeZone"));
    const image = fields.nonEmpty("image");
    return {
      repository: readRepository(fields.require("repository")),
      region: readRegion(fields.nonEmpty("region")),
      secrets: fields.require("secrets").object((names) => ({
        password: names.require("password").string(200),
        accessKeyId: names.require("accessKeyId").string(200),
        secretAccessKey: names.require("secretAccessKey").string(200),
      })),
      schedule: readSchedule(fields.nonEmpty("schedule"), timeZone),
      timeZone,
      keep: readKeep(fields.get("keep")),
      image: image && readImageName(image),
      mem: fields.get("mem")?.integer({ min: 128, max: 1_048_576 }) ?? 1_024,
      timeoutSeconds: fields.get("timeoutSeconds")?.integer({ min: 1, max: 7 * 86_400 }) ?? 6 * 3_600,
    };
  });
}

/** Everyone who may view the service sees this text, so it must not have credentials. */
function readRepository(field: Field): string {
  const text = field.string(1_000);
  const address = text.slice("s3:".length);
  if (!text.startsWith("s3:") || address.startsWith("//")) field.refuse("must be an S3 repository with its host", EXAMPLE);
  if (text.includes("@")) field.refuse("must not contain credentials", "Store the keys as secrets, and name them in secrets.");
  const url = URL.parse(/^https?:\/\//.test(address) ? address : `https://${address}`);
  if (url === null || !/^[\w.:/[\]~+=-]+$/.test(address)) return field.refuse("is not a valid address", EXAMPLE);
  if (!/^\/[\w.-]{3,255}(?:\/|$)/.test(url.pathname)) field.refuse("has no valid name of a bucket", EXAMPLE);
  return text;
}

function readRegion(field: Field | undefined): string | undefined {
  const text = field?.string(100);
  return text === undefined || /^[\w.-]+$/.test(text) ? text : field!.refuse("is not the name of a region", "Use a name such as eu-central-1.");
}

function readTimeZone(field: Field | undefined): string | undefined {
  const name = field?.string(100);
  if (name !== undefined && TimeZone.named(name) === undefined) field!.refuse("is not a time zone", "Use a name such as Europe/Berlin.");
  return name;
}

function readSchedule(field: Field | undefined, timeZone: string | undefined): string {
  if (field === undefined) return DEFAULT_SCHEDULE;
  const schedule = toParsable(field.string(500).trim());
  if (isInterval(schedule)) field.refuse("must be a cron expression", `Use one such as "${DEFAULT_SCHEDULE}".`);
  const foreign = foreignDialect(schedule);
  if (foreign !== undefined) field.refuse(foreign.message, foreign.remedy);
  let first: number | undefined;
  try {
    first = backupSchedule({ schedule, timeZone })(Date.UTC(2000, 0));
  } catch (error) {
    if (!(error instanceof MesarchError)) throw error;
    field.refuse(error.message, error.remedy ?? "");
  }
  return first === undefined ? field.refuse("matches no date", "Check the day of the month and the month.") : schedule;
}

function readKeep(field: Field | undefined): Backup["keep"] {
  if (field === undefined) return DEFAULT_KEEP;
  if (field.node.kind !== "object") return field.oneOf(["all"]);
  const counts = field.object((fields) => KEEP_PERIODS.map((period) => [period, fields.get(period)?.integer({ max: 1_000 }) ?? 0] as const));
  const kept = counts.filter(([, count]) => count > 0);
  return kept.length > 0 ? Object.fromEntries(kept) : field.refuse("keeps no backup", `Set at least one of ${KEEP_PERIODS.join(", ")}.`);
}
