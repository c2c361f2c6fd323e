export const TABS = [
  ['Hosts', '/operations/hosts'],
  ['Data', '/operations/data'],
  ['Check', '/operations/check'],
  ['Events', '/operations/events'],
  ['Background', '/operations/background'],
  ['Regions', '/operations/regions'],
] as const
