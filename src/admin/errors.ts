export { ControlProtocolError, NoNodeError, UnknownMethodError } from '../base/model/program-errors.js'
