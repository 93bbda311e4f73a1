/** What to do about a pair of peers that is not connected directly. */
export const pathHints = {
  relayed:
    "the pair depends on the relay and shares its bandwidth; open the relay's port for UDP too, " +
    'forward a port to one of the peers, or name a second relay',
  none:
    'check that both peers are running; if neither can dial the other, ' +
    'start murmur relay on a host that both can reach, and pass --relay to both',
} as const;
