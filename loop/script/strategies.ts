/** How the copies of a script exchange what they learn. See docs/guides/rivals.md. */
import type { ParameterRange } from '../../src/config/parameter-range.ts';

/** The sidecar's exchange. Every other strategy runs on `torch.distributed`. */
export const OWN_STRATEGY = 'adaptive';
/** The script has its own `torch.distributed` code, and does not call `join`. */
export const DISTRIBUTED = 'distributed';

/**
 * The programs in `python/src/murmuration/rivals`, with the ranges in which `compare --tune` starts to search. A parameter
 * that matters more comes first.
 */
export const RIVALS: Readonly<Record<string, Readonly<Record<string, ParameterRange>>>> = {
  ddp: { bits: { choices: [16, 32] } },
  powersgd: { rank: { low: 1, high: 4, isWhole: true, min: 1 } },
  diloco: {
    local_steps: { low: 20, high: 80, isWhole: true, min: 1 },
    momentum: { low: 0.3, high: 0.9, scale: 'linear', min: 0, max: 0.95 },
    outer_lr: { low: 0.5, high: 2 },
    bits: { choices: [4, 32] },
  },
  sparseloco: {
    local_steps: { low: 10, high: 40, isWhole: true, min: 1 },
    density: { low: 1 / 64, high: 1 / 16, max: 1 },
    outer_lr: { low: 0.5, high: 2 },
    momentum: { low: 0.8, high: 1, scale: 'linear', min: 0, max: 1 },
  },
};

/** Whether a strategy is a Python file of the user's, which is written like one of the rivals. */
export function isStrategyFile(strategy: string): boolean {
  return strategy.endsWith('.py');
}
