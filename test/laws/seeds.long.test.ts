import { testSeeds } from './seeds.ts'

/** The first that begins with a contest of weights. */
const CONTEST = 54

testSeeds([...Array.from({ length: 12 }, (_, i) => 11 + i), CONTEST])
