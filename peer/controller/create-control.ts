import type { SwarmConfig } from '../../src/swarm-config.ts';
import type { Strategy } from '../exchange/strategy.ts';
import { AdaptiveControl } from './adaptive-control.ts';
import { AutoControl } from './auto-control.ts';
import type { ControlComponents, ExchangeControl } from './exchange-control.ts';

/** Creates the controller that the manifest and the strategy ask for, or else a fixed schedule. */
export function createControl(components: ControlComponents, config: SwarmConfig, strategy: Strategy): ExchangeControl {
  if (strategy.isAdaptive) return new AdaptiveControl(components, config);
  if (strategy.isAdjustable && config.exchange.control === 'auto') return new AutoControl(components, config);
  return { setting: strategy.settings(config), ended: () => {} };
}
