/** The cron framework, as `hostFramework` runs it. */
import type { Framework } from "../common/framework.ts";
import { handleRequest } from "./api/api.ts";
import { Cron, cronInfo } from "./cron.ts";
import type { Settings } from "./machine/settings.ts";
import { scheduleOf } from "./schedules/schedule.ts";

export function cronFramework(settings: Partial<Settings>): Framework {
  // The first use of a time zone loads its data, which would otherwise block a step.
  scheduleOf("0 3 * * *", "Europe/Berlin", 0)(0);
  return {
    ...cronInfo,
    async start(term, { log, count, url }) {
      const cron = await Cron.start(term, { log, count, settings });
      return { done: cron.done, counts: () => cron.counts(), handle: (request) => handleRequest({ cron, url, log }, request) };
    },
  };
}
