/** What a scenario script imports from `murmuration`. */

export { defineScenario, type ModelSource, type ScenarioDefinition } from '../scenarios/define-scenario.ts';
export * as tf from '../scenarios/tensorflow.ts';
export { type LayerCalls, type Network, type NetworkNode, network } from '../src/models/network.ts';
