/** Runs one instance of the cron framework. */
import { ApiClient, OperatorClient } from "../../sdk/index.ts";
import type { Framework } from "../common/framework.ts";
import { hostFramework, type HostOptions } from "../common/host.ts";
import { handleRequest } from "./api/api.ts";
import { Cron, cronInfo } from "./cron.ts";
import { reportFailures } from "./failure-reports.ts";
import { reportImages } from "./image-reports.ts";
import type { Settings } from "./machine/settings.ts";
import { measureJobs } from "./metrics.ts";
import { scheduleOf } from "./schedules/schedule.ts";
import { accessReader, type ReadAccess } from "./services-client.ts";

export async function hostCron(options: HostOptions, settings: Partial<Settings>): Promise<void> {
  const { masters, mastersFile, identity } = options;
  using operator = new OperatorClient({ masters, mastersFile, identity });
  const services = new ApiClient({ name: "services", operator, identity });
  await hostFramework(cronFramework(settings, accessReader(operator, identity), services, operator), options);
}

function cronFramework(settings: Partial<Settings>, readAccess: ReadAccess, services: ApiClient, operator: OperatorClient): Framework {
  const servicesPrincipal = async (): Promise<string> => (await operator.findFramework("services")).principal;
  // The first use of a time zone loads its data, which would otherwise block a step.
  scheduleOf("0 3 * * *", "Europe/Berlin", 0)(0);
  return {
    ...cronInfo,
    async start(term, { log, count, url, cluster, exportFailure }) {
      const cron = await Cron.start(term, { log, count, settings, readAccess });
      // A standby may have taken over from an instance that is cut off, whose list is then outdated.
      void reportImages(services, () => (term.session.leader === undefined ? undefined : cron.uploadedImages()), term.signal);
      void reportFailures(services, cron, term);
      return {
        done: cron.done,
        counts: () => cron.counts(),
        measure: () => measureJobs(cron),
        handle: (request) => handleRequest({ cron, url, log, readAccess, servicesPrincipal, cluster, exportFailure }, request),
      };
    },
  };
}
