/**
 * ANVIL_STATE_DIR/added-drives.json lists the folders of `anvil admin drive add`. They count as if they stood at the end
 * of ANVIL_DATA_DIRS.
 */
import { join } from 'node:path'
import { readStateFile, writeStateFile } from '../secrets/state-file.ts'

const fileOf = (stateDir: string): string => join(stateDir, 'added-drives.json')

export const isPathList = (paths: unknown): paths is string[] =>
  Array.isArray(paths) && paths.every((path) => typeof path === 'string' && path.startsWith('/'))

/** @throws AdminError if the file is damaged */
export const addedDrives = (stateDir: string): string[] =>
  readStateFile<{ paths: string[] }>(fileOf(stateDir), ({ paths }) => isPathList(paths))?.paths ?? []

/** Replaces the list durably. */
export const keepAddedDrives = (stateDir: string, paths: readonly string[]): void =>
  writeStateFile(fileOf(stateDir), { paths })
