import { testSeeds } from './seeds.ts'

testSeeds(Array.from({ length: 12 }, (_, i) => 11 + i))
