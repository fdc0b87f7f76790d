import { ROOT_CONTEXT } from "@opentelemetry/api";
import { SamplingDecision, TraceIdRatioBasedSampler } from "@opentelemetry/sdk-trace";

import type { SamplerConfiguration } from "../configuration.ts";
import { isAlwaysSampled, type SpanName } from "./spans.ts";
import type { TraceContext } from "./traceparent.ts";

export interface SamplingInput {
  readonly name: SpanName;
  readonly traceId: string;
  readonly parent: TraceContext | undefined;
  /** Another process starts this span, earlier or later, as part of a sampled trace. */
  readonly isShared: boolean;
}

/** Decides whether a span is sampled. */
export type Sampler = (span: SamplingInput) => boolean;

/** Returns the configured sampler. A ratio sampler also keeps every failover, every handover, and spans that another process sampled. */
export function createSampler({ root, parentBased, ratio }: SamplerConfiguration): Sampler {
  const share = new TraceIdRatioBasedSampler(ratio);
  return ({ name, traceId, parent, isShared }) => {
    if (parentBased && parent !== undefined) return parent.sampled;
    if (root !== "traceidratio") return root === "always_on";
    return isShared || isAlwaysSampled(name) || share.shouldSample(ROOT_CONTEXT, traceId).decision === SamplingDecision.RECORD_AND_SAMPLED;
  };
}
