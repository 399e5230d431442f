import t from 'tap'
import { backendConformance } from '../../../src/testing.js'
import { postgresUnderTest, withoutPostgres } from './postgres-server.js'

backendConformance((name, body) => t.test(name, { skip: withoutPostgres }, body), postgresUnderTest)
