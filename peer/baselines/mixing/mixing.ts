import { ModelChannels, type ModelChannelsInit } from '../../../protocols/models/model-channels.ts';
import { type Network, streamClosed } from '../../../protocols/network.ts';
import { isFailure } from '../../../src/support/errors.ts';
import type { Notifier } from '../../../src/support/notifier.ts';
import { type Random, seededRandom } from '../../../src/support/random.ts';
import type { Coordinator, CreateCoordinator } from '../../exchange/coordinator.ts';
import type { Inbox } from '../../feeds/inbox.ts';
import type { Members } from '../../membership/members.ts';
import { AsynchronousServer } from './asynchronous-server.ts';
import { FragmentAverages } from './fragment-averages.ts';
import type { Mixer, MixerComponents } from './mixer.ts';
import { OwnModel, type OwnModelComponents } from './own-model.ts';
import { PairAverages } from './pair-averages.ts';

/** How peers without a shared sum average their models. */
export type MixingName = 'pairs' | 'fragments' | 'server' | 'server-by-age';

const mixers: Readonly<Record<MixingName, (components: MixerComponents) => Mixer>> = {
  pairs: (components) => new PairAverages(components),
  fragments: (components) => new FragmentAverages(components),
  server: (components) => new AsynchronousServer(components, () => 1),
  // One that is as late as where all workers take turns counts as it does without this.
  'server-by-age': (components) =>
    new AsynchronousServer(components, (staleness, workers) => workers / (staleness + 1)),
};

export function mixingBy(name: MixingName): CreateCoordinator {
  return ({ config, admits, onInvalid, ...components }) => {
    const random = seededRandom(config.seed).fork('mixing').fork(components.identity.peer);
    return new Mixing(name, { ...components, random }, { size: config.layout.size, admits, onInvalid });
  };
}

export interface MixingComponents extends OwnModelComponents {
  readonly inbox: Inbox;
  readonly network: Network;
  readonly members: Members;
  readonly random: Random;
}

/** Brings a model that this peer alone has together with those of others, while it trains. */
class Mixing implements Coordinator {
  readonly #channels: ModelChannels;
  readonly #mixer: Mixer;
  readonly #arrivals: Notifier;
  #isBusy = false;
  #isPaused = false;

  /** Registers its protocol: create it before the network starts. */
  constructor(name: MixingName, components: MixingComponents, init: Omit<ModelChannelsInit, 'receive'>) {
    const { network, members, random, inbox } = components;
    this.#arrivals = inbox.arrivals;
    this.#channels = new ModelChannels(network, {
      ...init,
      receive: async (part, from) => {
        if (this.#isPaused) throw streamClosed(from, 'is told nothing more');
        return this.#mixer.received(part, from).catch((error) => {
          // A replica that is being stopped answers no more.
          throw this.#isPaused ? streamClosed(from, 'is told nothing more') : error;
        });
      },
      admits: init.admits,
    });
    this.#mixer = mixers[name]({
      model: new OwnModel(components),
      channels: this.#channels,
      self: network.self,
      others: () =>
        members
          .live()
          .map(({ name: peer }) => peer)
          .filter((peer) => network.connected.has(peer))
          .sort(),
      random,
    });
  }

  /** A round is over. Where models are still on their way nothing more is sent. */
  roundEnded(): void {
    if (this.#isBusy || this.#isPaused) return;
    this.#isBusy = true;
    this.#mixer
      .trained()
      .catch((error) => {
        // Another peer has gone or is done, or this one is.
        if (!this.#isPaused && !isFailure(error)) throw error;
      })
      .finally(() => {
        this.#isBusy = false;
        this.#arrivals.notify();
      });
  }

  /** Whether the next round is to wait. */
  get isBlocking(): boolean {
    return (this.#isBusy && this.#mixer.isAwaited) || this.#mixer.isAhead === true;
  }

  /** The model is to stay as it is, until `resume`. */
  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
  }

  stop(): void {
    this.pause();
    this.#channels.stop();
  }
}
