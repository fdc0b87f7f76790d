import { type Problem, problemSeries } from "../../core/model/problems/problem.ts";
import { type LastSave, PROTECTION_WARNINGS, type VolumeProtection } from "../../core/model/volumes/volume-protection.ts";
import { systemClock } from "../../sdk/index.ts";
import { MAX_MEASURED, measureWorkloads, type Sample } from "../common/workload-metrics.ts";
import type { Queries } from "./machine/views/queries.ts";
import { surveyProblems } from "./problems.ts";
import { isWatched, protectionOf } from "./protection.ts";
import type { ServiceView } from "./views.ts";

/** The series of volumes have their own limit, because a healthy service can lack its copy. Services with warnings come first. */
export async function measureServices(queries: Queries, shared: readonly Problem[] = [], now: number = systemClock.wall()): Promise<Sample[]> {
  const all: ServiceView[] = [];
  const [urgent, others]: [Sample[][], Sample[][]] = [[], []];
  function* views(): Generator<ServiceView> {
    for (const id of queries.serviceIds()) {
      const view = queries.service(id);
      if (view === undefined) continue;
      const watched = protectionOf(view).filter(isWatched);
      const list = watched.some(({ warnings }) => warnings.length > 0) ? urgent : others;
      if (watched.length > 0 && list.length < MAX_MEASURED) list.push(volumeSamples(id, watched));
      all.push(view);
      yield view;
    }
  }
  const samples = await measureWorkloads("service", views(), samplesOf);
  const { problems } = await surveyProblems(all, shared, MAX_MEASURED, now);
  const listed = problemSeries(problems).map((series): Sample => ["problems", 1, series]);
  return [...samples, ...listed, ...[...urgent, ...others].slice(0, MAX_MEASURED).flat()];
}

function volumeSamples(service: string, watched: readonly VolumeProtection[]): Sample[] {
  const oldest = (metric: Sample[0], saves: readonly LastSave[]): Sample[] =>
    saves.length === 0 ? [] : [[metric, saves.reduce((least, { takenAt = 0 }) => Math.min(least, takenAt), Infinity) / 1_000, { service }]];
  const codes = watched.flatMap(({ warnings }) => warnings.map(({ code }) => code));
  const [copies, backups] = [watched.flatMap(({ copy }) => copy ?? []), watched.flatMap(({ backup }) => backup ?? [])];
  return [
    ...oldest("serviceLastCopy", copies),
    ...oldest("serviceLastBackup", backups),
    ...PROTECTION_WARNINGS.map((reason): Sample => ["serviceVolumeWarnings", codes.filter((code) => code === reason).length, { service, reason }]),
  ];
}

function samplesOf({ id: service, health, counts, desired, restarts, rollout, notices = [] }: ServiceView): Sample[] {
  const atRisk = notices.filter(({ code }) => code === "image_at_risk");
  return [
    ["serviceHealth", 1, { service, state: health.state }],
    ["serviceReady", counts.ready, { service }],
    ["serviceDesired", desired, { service }],
    ["serviceRestarts", restarts, { service }],
    ["serviceRollout", 1, { service, state: rollout?.state ?? "done" }],
    ...atRisk.map((): Sample => ["serviceImageAtRisk", 1, { service }]),
  ];
}
