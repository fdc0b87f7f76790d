import type { JSX } from "preact";
import { objectives } from "../../../core/model/drill-report.ts";
import {
  type LeaderDrillKind,
  leaderDrillKinds,
} from "../../../core/model/browser/drill-stream.ts";
import { Action } from "../../components/action.tsx";
import { Card, Page } from "../../components/page.tsx";
import { Empty, Loaded } from "../../components/states.tsx";
import { may } from "../../data/permissions.ts";
import { formatMeasured } from "../../format.ts";
import { info } from "../../login/session.ts";
import { FailoverList } from "../leadership/leadership-page.tsx";
import { useLeaders } from "../leadership/masters.tsx";
import { DrillProgress } from "./drill-progress.tsx";
import { drillRun, startDrill } from "./drill-run.ts";
import { StoredReports } from "./stored-reports.tsx";
import "./drills.css";

const KINDS: Readonly<Record<LeaderDrillKind, { readonly title: string; readonly fault: string }>> =
  {
    handover: { title: "Handover", fault: "The leader steps down, as it does during an upgrade." },
    crash: {
      title: "Crash",
      fault: "The leader's process is killed with SIGKILL. Its supervisor must restart it.",
    },
    hang: { title: "Hang", fault: "The leader's process is frozen with SIGSTOP for five seconds." },
  };

const HISTORY_LIMIT = 200;

export function DrillsPage(): JSX.Element {
  const leaders = useLeaders(HISTORY_LIMIT);
  const run = drillRun.value;
  const isRunning = run !== undefined && run.outcome === undefined;
  return (
    <Page
      title="Drills"
      description="Inject a fault on purpose, measure the recovery, and check that your tasks and services survive."
    >
      <div class="drill-kinds">
        {leaderDrillKinds.map((kind) => (
          <KindCard
            key={kind}
            kind={kind}
            takesLastStandby={kind !== "handover" && leaders.data?.masters.length === 2}
            obstacle={obstacleOf(kind, leaders.data?.masters.length, isRunning)}
          />
        ))}
      </div>
      {run && (
        <DrillProgress title={`${KINDS[run.kind].title} drill`} run={run} leaders={leaders.data} />
      )}
      {may("viewDrillReports") && <StoredReports />}
      <Card title="Failovers caused by drills" flush>
        <Loaded live={leaders}>
          {({ history }) => (
            <FailoverList
              label="drills"
              history={history.filter(({ drill }) => drill !== undefined)}
              empty={<Empty icon="drill" title="No drill has changed the leader" />}
            />
          )}
        </Loaded>
      </Card>
    </Page>
  );
}

/** Returns why the drill cannot be run now, if there is a reason. */
function obstacleOf(
  kind: LeaderDrillKind,
  masters: number | undefined,
  isRunning: boolean,
): string | undefined {
  if (!may(kind === "handover" ? "stepDown" : "drill")) return "Only an admin may run it";
  if (kind !== "handover" && info.value?.allowsDrills !== true)
    return "Needs masters with --allow-drills";
  if (masters !== undefined && masters < 2) return "Needs a standby master";
  return isRunning ? "A drill is running" : undefined;
}

function KindCard({
  kind,
  takesLastStandby,
  obstacle,
}: {
  readonly kind: LeaderDrillKind;
  readonly takesLastStandby: boolean;
  readonly obstacle: string | undefined;
}): JSX.Element {
  const { title, fault } = KINDS[kind];
  async function run(): Promise<undefined> {
    await startDrill(kind);
  }
  return (
    <section class="card drill-kind">
      <h2>{title}</h2>
      <p>{fault}</p>
      <div class="row">
        <small>Objective: {formatMeasured(objectives[kind])}</small>
        {obstacle !== undefined && <small>{obstacle}</small>}
        <Action
          label={`Run ${kind} drill`}
          title={`Run a ${kind} drill on this cluster?`}
          danger={kind !== "handover"}
          permitted={obstacle === undefined}
          run={run}
        >
          <p>{fault}</p>
          {takesLastStandby && (
            <p>
              <strong>This drill takes the last standby:</strong> it leaves one master, and no other
              can take over from it.
            </p>
          )}
          <p>
            The drill first launches ten small tasks, and removes them afterwards. Closing this tab
            stops it.
          </p>
        </Action>
      </div>
    </section>
  );
}
