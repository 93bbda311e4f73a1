import type { ModelLayout } from '../sidecar/model-layout.ts';
import { sidecarConfigOf, sidecarLimits } from '../sidecar/sidecar-config.ts';
import type { SidecarInit } from '../sidecar/sidecar-parts.ts';
import { compressionOf, criterionOf } from './loop-options.ts';
import type { RequestOf } from './messages.ts';

/** Returns the settings that follow from a loop's `open` request, wherever its sidecar runs. Throws CONFIG_INVALID. */
export function sidecarSettingsOf(
  { script, framework, broadcastsBuffers, isAccelerated, plannedSteps, options }: Omit<RequestOf<'open'>, 'tensors'>,
  model: ModelLayout,
  peers: number,
): Omit<SidecarInit, 'shard' | 'identity' | 'join' | 'emit'> {
  const launch = { name: options.name ?? null, script, step: options.step ?? 0 };
  const config = sidecarConfigOf(model, peers, launch.name, options.untrusted);
  const parameters = config.layout.size;
  const { sparsity, bits } = options;
  const replica = [sparsity && `sparsity ${sparsity}`, bits && `${bits} bits`].filter(Boolean).join(', ');
  return {
    config,
    model,
    run: {
      name: launch.name ?? script,
      peers,
      parameters,
      ...(launch.step > 0 && { resumedAt: launch.step }),
      ...(replica && { replica }),
    },
    launch,
    framework,
    broadcastsBuffers,
    isAccelerated,
    budget: options.budget ?? null,
    maxSteps: options.maxSteps ?? null,
    plannedSteps,
    batchSize: options.batchSize ?? null,
    compression: compressionOf(model, options),
    keepBest: criterionOf(options),
    state: options.state ?? null,
    ...sidecarLimits(parameters),
  };
}
