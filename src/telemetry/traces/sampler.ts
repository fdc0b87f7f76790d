import { ROOT_CONTEXT } from "@opentelemetry/api";
import { SamplingDecision, TraceIdRatioBasedSampler } from "@opentelemetry/sdk-trace";

import type { SamplerConfiguration } from "../configuration.ts";
import { isAlwaysSampled, type SpanName } from "./spans.ts";
import type { TraceContext } from "./traceparent.ts";

export interface Sampled {
  readonly name: SpanName;
  readonly traceId: string;
  readonly parent: TraceContext | undefined;
  /** Another process began it, or will: it is part of a trace that is kept. */
  readonly isShared: boolean;
}

/** Whether a span is kept. */
export type Sampler = (span: Sampled) => boolean;

/** The configured sampler, except that a ratio keeps every failover and handover, and what another process has kept. */
export function createSampler({ root, parentBased, ratio }: SamplerConfiguration): Sampler {
  const share = new TraceIdRatioBasedSampler(ratio);
  return ({ name, traceId, parent, isShared }) => {
    if (parentBased && parent !== undefined) return parent.sampled;
    if (root !== "traceidratio") return root === "always_on";
    return isShared || isAlwaysSampled(name) || share.shouldSample(ROOT_CONTEXT, traceId).decision === SamplingDecision.RECORD_AND_SAMPLED;
  };
}
