/**
 * The public API of the `murmuration` package. Its functions print nothing, install no signal handlers and never exit
 * the process. Each loads its implementation on first use, because every scenario script imports this module.
 */

export type { ScriptResults } from '../loop/compare/results.ts';
export type { OwnLoopSummary } from '../loop/results/own-loop-summary.ts';
export type { ScriptScenarioDefinition } from '../loop/script/script-scenario.ts';
export type { PeerEvent, PeerReport } from '../peer/events/events.ts';
export type { Findings, RowResult } from '../runner/compare/findings.ts';
export type { Verdict } from '../runner/compare/verdict.ts';
export type { RunEvent } from '../runner/events/event-sink.ts';
export type { PeerSummary, RunSummary } from '../runner/results/summary/summary.ts';
export { topK } from '../src/codecs/top-k.ts';
export type { BackendName } from '../src/config/backends.ts';
export type {
  PrunerDefinition,
  QuantizerDefinition,
  SparseUpdate,
  StatefulContext,
  StrategyContext,
  StrategyDefinition,
  TensorContext,
} from '../src/methods/definitions.ts';
export { type Failure, type FailureCode, MurmurError } from '../src/support/errors.ts';
export type { Conditions, TrainerResults } from '../trainer/compare/review.ts';
export type { Evaluation } from '../trainer/inference/evaluate-path.ts';
export { type LayerCalls, type Network, type NetworkNode, network } from '../trainer/models/network.ts';
export { type TransformerShape, transformer } from '../trainer/models/transformer.ts';
export type { DataShapes } from '../trainer/models/zoo.ts';
export { definePruner, defineQuantizer, defineStrategy } from '../trainer/resolver/define-methods.ts';
export type { ScenarioDefinition } from '../trainer/resolver/define-scenario.ts';
export type { ModelSource } from '../trainer/resolver/schema.ts';
export * as tf from '../trainer/resolver/tensorflow.ts';
export type { Summary } from '../trainer/results/trainer-summary.ts';
export { type ComparisonResult, compare, type ScriptComparisonResult } from './compare.ts';
export type { CompareOptions } from './compare-options.ts';
export { defineScenario } from './define-scenario.ts';
export { AbortError } from './errors.ts';
export {
  type GenerateOptions,
  type LoadModelOptions,
  loadModel,
  type Model,
  type PredictInput,
  type Prediction,
  type PredictResult,
  type Row,
} from './model.ts';
export { type PeerOptions, type PeerResult, type RunningPeer, startPeer } from './peer.ts';
export { type Plan, type PlanOptions, plan } from './plan.ts';
export { run } from './run.ts';
export type { RunOptions, ScenarioOptions, ScenarioSource } from './run-options.ts';
