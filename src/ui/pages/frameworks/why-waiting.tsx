/** The allocator's reasons for offering each agent to a framework or not, counted by reason. */
import type { JSX } from "preact";
import { offerReasonText } from "../../../core/model/offers/offer-reasons.ts";
import { Badge } from "../../components/badge.tsx";
import { Card } from "../../components/page.tsx";
import { Empty, Loaded } from "../../components/states.tsx";
import { type AnswerOf, query } from "../../data/client.ts";
import { useLive } from "../../data/use-live.ts";
import { formatCount, formatDuration } from "../../format.ts";
import { links } from "../../links.ts";
import "./why-waiting.css";

const MORE_AGENTS = "Wait for tasks to end, or add agents.";

/** The remedy for each reason. */
const REMEDIES: Readonly<Record<string, string>> = {
  offered: "The framework has these offers now. If it launches nothing, see its log.",
  unknownAgent: "Check that the agent runs and can reach the masters.",
  agentInactive: "Activate the agent, or check that it runs.",
  drained: "Activate the agent when its maintenance is over.",
  silent: "Check the power and the network of the host.",
  machineDown: "Bring the machine up when its maintenance is over.",
  notSubscribed: "Check that the framework's scheduler runs and can reach the masters.",
  suppressed: "This is normal while it has nothing to launch.",
  filtered:
    "It has nothing to launch, or its tasks do not fit: compare their resources and constraints with the agents.",
  constraints: "Compare the constraints with the attributes of the agents.",
  belowMinimum: MORE_AGENTS,
  offeredToOthers:
    "Frameworks take turns. An offer that stays unanswered is rescinded. If this recurs, check the framework that holds it.",
  overCommitted: MORE_AGENTS,
  quotaLimit: "Raise the limit with mesarch quota set, or end tasks of that role.",
  quotaHeadroom: "Lower that guarantee, give this role a guarantee of its own, or add agents.",
  reserved: "Use that role, or release the reservation.",
};

/** `role` restricts the explanation to one of the framework's roles. */
export function WhyWaiting({
  frameworkId,
  role,
}: {
  readonly frameworkId: string;
  readonly role?: string;
}): JSX.Element {
  const live = useLive(
    (signal) => query("explainOffers", { frameworkId, summary: true }, signal),
    [frameworkId],
    { kinds: ["framework", "quota"] },
  );
  return (
    <Card title="Why is this waiting?" flush>
      <Loaded live={live}>{(answer) => <Reasons answer={answer} onlyRole={role} />}</Loaded>
    </Card>
  );
}

function Reasons({
  answer,
  onlyRole,
}: {
  readonly answer: AnswerOf<"explainOffers">;
  readonly onlyRole: string | undefined;
}): JSX.Element {
  const counts = (answer.summary?.counts ?? [])
    .filter(({ role }) => (onlyRole ?? role) === role)
    .sort((a, b) => b.agents - a.agents);
  if (counts.length === 0) return <Empty icon="agent" title="There is no agent to offer" />;
  const hasSeveralRoles = counts.some(({ role }) => role !== counts[0]!.role);
  return (
    <ul class="reasons">
      {counts.map(({ role, reason, agents }) => {
        const examples = answer.explanations.filter(
          (each) => each.role === role && each.reason === reason,
        );
        const text = offerReasonText(reason, examples[0]?.cause);
        return (
          <li key={`${role} ${reason}`}>
            <Badge
              tone={
                reason === "offered" || reason === "eligible"
                  ? "good"
                  : reason === "suppressed"
                    ? "neutral"
                    : "warn"
              }
            >
              {formatCount(agents, "agent")}
            </Badge>
            <div>
              <strong>{text.charAt(0).toUpperCase() + text.slice(1)}</strong>{" "}
              {hasSeveralRoles && <span class="tag">{role}</span>}
              <div class="muted">{REMEDIES[reason]}</div>
              <p class="row">
                {examples.map(({ agentId, hostname, forMs }) => (
                  <small key={agentId}>
                    <a href={links.agent(agentId)}>{hostname.trim() || agentId}</a>
                    {forMs !== undefined && ` for ${formatDuration(forMs)}`}
                  </small>
                ))}
                {agents > examples.length && <small>and {agents - examples.length} more</small>}
              </p>
            </div>
          </li>
        );
      })}
      {answer.next !== undefined && (
        <li class="muted">The cluster is large, so only some of its agents were examined.</li>
      )}
    </ul>
  );
}
