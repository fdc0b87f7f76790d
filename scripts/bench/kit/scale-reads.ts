/** The part `reads` of the benchmark `scale`: calls for which the leader reads many instances. */
import { processorSeconds } from "./processes.ts";
import { round } from "./samples.ts";
import { CALL_TIMEOUT_MS, PAGE_ROWS } from "./scale-load.ts";
import type { Run } from "./scale-rows.ts";

const PAGES = 300;
/** These pages are read first, so that the code of a page is compiled. */
const WARM_UP_PAGES = 50;

export async function measureReads({ scene, findings, figures }: Run): Promise<void> {
  const { long, cluster } = scene;
  const { pid } = (await cluster.leader()).child;
  const measure = async (name: string, key: string, count: number, work: () => Promise<void>): Promise<void> => {
    const [startedAt, before] = [performance.now(), processorSeconds(pid)];
    await work();
    const [ms, processorMs] = [(performance.now() - startedAt) / count, ((processorSeconds(pid) - before) * 1_000) / count];
    findings.add(
      { name: `scale: ${name}`, value: `${round(ms)} ms, and ${round(processorMs)} ms of the leader's processor time` },
      { [`${key}_ms`]: round(ms), [`${key}_processor_ms`]: round(processorMs) },
    );
    figures[`${name}, ms`] = ms;
    figures[`${name}, the leader's processor ms`] = processorMs;
  };

  const search = (): AsyncIterator<unknown> => cluster.operator.searchTasks({ limit: PAGE_ROWS }, { timeoutMs: CALL_TIMEOUT_MS });
  let pages = search();
  const readPages = async (count: number): Promise<void> => {
    for (let read = 0; read < count;) {
      if ((await pages.next()).done === true) pages = search();
      else read += 1;
    }
  };
  await readPages(WARM_UP_PAGES);
  await measure(`a page of ${PAGE_ROWS} tasks`, "task_page", PAGES, () => readPages(PAGES));

  await measure("reconciling all instances", "reconcile", 1, () => {
    long.reconcile();
    return scene.until(
      () => long.unreconciled === 0,
      () => `${long.unreconciled} instances await their reconciliation`,
    );
  });
}
