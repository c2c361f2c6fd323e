export const TABS = [
  ['Users', '/access/users'],
  ['Groups', '/access/groups'],
  ['Roles', '/access/roles'],
  ['Policies', '/access/policies'],
  ['Who may do what?', '/access/check'],
  ['Changes', '/access/changes'],
] as const
