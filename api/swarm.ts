/**
 * `murmuration/swarm`: the exchange without the built-in trainer. Keep your own loop with `joinSwarm`, or bring a
 * `Learner` and run it in the simulator or as a real peer. This entry point loads neither TensorFlow.js nor a data reader.
 * Every training script imports it, so the engine and the simulators are loaded only by the functions that run them.
 */

export type { EvaluateOptions, PooledScores, ScoreFunction } from '../loop/client/evaluation.ts';
export { type JoinOptions, joinSwarm } from '../loop/client/join-swarm.ts';
export type { LossProbeOptions } from '../loop/client/loss-probe.ts';
export { loadWeights } from '../loop/client/model-file.ts';
export type { Share } from '../loop/client/split.ts';
export type { FinishOptions, FitCallback, Swarm } from '../loop/client/swarm-handle.ts';
export type { LoopSummary } from '../loop/process/messages.ts';
export { type SimulatedJoin, type SimulateLoopOptions, simulateLoop } from '../loop/simulator/simulate-loop.ts';
export type { LearnerInfo } from '../peer/accumulator/accumulator-client.ts';
export type { BatchLosses, LossProbe } from '../peer/accumulator/guards/loss-probe.ts';
export type { PeerEvent, PeerReport } from '../peer/events/events.ts';
export type { CreateLearner, EvaluationScope, Learner, LearnerScores, LocalRound } from '../peer/learner/learner.ts';
export type { LocalWeights } from '../peer/learner/local-weights.ts';
export type { SimulateOptions } from '../runner/simulator/simulate-options.ts';
export { MurmurError } from '../src/support/errors.ts';
export type { PeerResult, SwarmDefinition } from './learner/definition.ts';
export { runPeer } from './learner/run-peer.ts';
export { simulate } from './learner/simulate.ts';
export type { RunPeerOptions } from './learner/tcp-peer.ts';
