import type { ExchangeConfig, SwarmConfig } from '../../src/swarm-config.ts';
import type { Strategy } from '../exchange/strategy.ts';
import { AdaptiveControl } from './adaptive-control.ts';
import { AutoControl } from './auto-control.ts';
import type { ControlComponents, ExchangeControl } from './exchange-control.ts';

/** Creates the controller that the manifest and the strategy ask for, or else a fixed schedule. */
export function createControl(components: ControlComponents, config: SwarmConfig, strategy: Strategy): ExchangeControl {
  if (strategy.isAdaptive) return new AdaptiveControl(components, config);
  if (isAutoControlled(config.exchange, strategy)) return new AutoControl(components, config);
  return { setting: strategy.settings(config), ended: () => {} };
}

/** Returns the upload budget in bytes per second, or null for none. A fixed schedule cannot adapt to one, and ignores it. */
export function uploadBudgetOf(exchange: ExchangeConfig, strategy: Strategy): number | null {
  return strategy.isAdaptive || isAutoControlled(exchange, strategy) ? exchange.budgetBytesPerSecond : null;
}

function isAutoControlled({ control }: ExchangeConfig, { isAdjustable }: Strategy): boolean {
  return isAdjustable && control === 'auto';
}
