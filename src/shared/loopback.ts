/** Whether a peer with this IP address is on the same host. IPv6 may be written short or in full. */
export const isLoopback = (address: string): boolean =>
  address.startsWith('127.') ||
  /^(0000:){7}0001$|^::1$/.test(address) ||
  /^((0000:){5}ffff:|::ffff:)(127\.|7f)/i.test(address)
