/**
 * `murmuration/swarm`: the exchange without the built-in trainer. Keep your own loop with `joinSwarm`, or bring a
 * `Learner` and run it in the simulator or as a real peer. This entry point loads neither TensorFlow.js nor a data reader.
 */

export type { LearnerInfo } from '../peer/accumulator/accumulator-client.ts';
export type { BatchLosses, LossProbe } from '../peer/accumulator/guards/loss-probe.ts';
export type { PeerEvent, PeerReport } from '../peer/events/events.ts';
export type { CreateLearner, EvaluationScope, Learner, LearnerScores, LocalRound } from '../peer/learner/learner.ts';
export type { LocalWeights } from '../peer/learner/local-weights.ts';
export type { LoopSummary } from '../runner/sidecar/messages.ts';
export { MurmurError } from '../src/support/errors.ts';
export type { PeerResult, SwarmDefinition } from './swarm/definition.ts';
export type { EvaluateOptions, PooledScores, ScoreFunction } from './swarm/evaluation.ts';
export { type JoinOptions, joinSwarm } from './swarm/join-swarm.ts';
export type { LossProbeOptions } from './swarm/loss-probe.ts';
export { loadWeights } from './swarm/model-file.ts';
export { type RunPeerOptions, runPeer } from './swarm/run-peer.ts';
export { type SimulateOptions, simulate } from './swarm/simulate.ts';
export { type SimulatedJoin, type SimulateLoopOptions, simulateLoop } from './swarm/simulate-loop.ts';
export type { Share } from './swarm/split.ts';
export type { FinishOptions, FitCallback, Swarm } from './swarm/swarm-handle.ts';
