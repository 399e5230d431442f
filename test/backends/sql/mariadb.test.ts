import t from 'tap'
import { backendConformance } from '../../../src/testing.js'
import { mariaUnderTest, withoutMaria } from './mariadb-server.js'

backendConformance((name, body) => t.test(name, { skip: withoutMaria }, body), mariaUnderTest)
